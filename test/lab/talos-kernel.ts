import { builtInModules, driverModules, knownParameters, loadableModules } from "./talos-names.ts";
import type { TalosOs } from "./talos-os.ts";
import type { LabResource } from "./talos-resources.ts";

// Talos accepts any sysctl and module, and stays ready if it cannot apply them
// (1.9.0 to 1.14: kernel_param_spec.go and kernel_module_spec.go in controllers/runtime).

const kernelName = (module: string): string => module.replaceAll("-", "_");

/** The modules that /proc/modules lists. */
export function loadedModules(os: TalosOs): string[] {
  const hasDriver = os.extensions().some(({ name }) => /^(nvidia-open-gpu-kernel-modules|nonfree-kmod-nvidia)/.test(name));
  const available = [...loadableModules, ...(hasDriver ? driverModules : [])];
  const wanted = ["xfs", ...(os.reading()?.modules ?? []).map(kernelName)];
  return available.filter((name) => wanted.includes(name));
}

/** What the controllers log about the modules that they cannot load. */
export function moduleErrors(os: TalosOs): string[] {
  const present = [...builtInModules, ...loadedModules(os)];
  const missing = os.reading()?.modules.filter((name) => !present.includes(kernelName(name))) ?? [];
  if (missing.length === 0) return [];
  const error = missing.map((name) => `error loading module "${name}": module not found`).join("\n");
  const time = new Date(os.clock.now()).toISOString();
  return [`${time} ERROR controller failed {"controller": "runtime.KernelModuleSpecController", "error": ${JSON.stringify(error)}}`];
}

const resource = (type: string, id: string, spec: LabResource["spec"]): LabResource => ({
  namespace: "runtime",
  type: `${type}.runtime.talos.dev`,
  id,
  spec,
});

/** The kernel settings that are requested, and those in effect. */
export function kernelResources(os: TalosOs): LabResource[] {
  const { modules = [], parameters = {} } = os.reading() ?? {};
  const wanted = Object.entries(parameters);
  const written = wanted.filter(([id]) => knownParameters.includes(id));
  const loaded = loadedModules(os);
  return [
    ...wanted.map(([id, value]) => resource("KernelParamSpecs", id, { value, ignoreErrors: false })),
    ...written.map(([id, current]) => resource("KernelParamStatuses", id, { current, unsupported: false })),
    // Talos does write the name under the key `string`.
    ...modules.map((name) => resource("KernelModuleSpecs", name, { string: name, parameters: [] })),
    ...loaded.map((name) => resource("LoadedKernelModules", name, { state: "Live" })),
    ...[...loaded, ...builtInModules].map((name) => resource("KernelModuleStatuses", name, { referenceCount: 0 })),
  ];
}
