/** The values that the GPU operator and its driver and MIG managers write themselves. */
const ownValues = /^(true|pre-installed|paused-for-.*|)$/;

/**
 * Why a Node with these labels must not be deleted; `undefined` if it may be. Node Feature Discovery can remove the PCI labels of a restored
 * Node while its machine boots. NVIDIA's GPU operator then deletes its `gpu.deploy` labels, and later sets them to `true`
 * (`removeAllGPUStateLabels` in controllers/state_manager.go). It leaves other labels alone, such as `nvidia.com/mig.config`.
 */
export function lostByGpuOperator(labels: Readonly<Record<string, string>>): string | undefined {
  const label = Object.entries(labels).find(([key, value]) => key.startsWith("nvidia.com/gpu.deploy.") && !ownValues.test(value));
  return label && `the GPU operator could reset its label ${label.join("=")}`;
}
