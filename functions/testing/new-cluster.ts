import type { Kubeconfig } from "#adapters/cluster/port.ts";
import type { Cni } from "#adapters/cni/port.ts";
import { LightsoutError } from "#events";
import type { PublicPorts } from "../shared/define/define.ts";

type PublicKubeconfig = PublicPorts["kubeconfig"];

/** The kubeconfig of the fake cluster. */
export interface FakeKubeconfig extends PublicKubeconfig {
  /** Every kubeconfig that was saved with `keep`, oldest first. */
  readonly texts: string[];
  /** If set, `keep` fails with this message. */
  fails: string | undefined;
}

/** @param isNew the cluster has not been created, so there is no kubeconfig until one is saved */
export function createFakeKubeconfig(isNew = false): FakeKubeconfig & Kubeconfig {
  const kubeconfig: FakeKubeconfig & Kubeconfig = {
    texts: [],
    fails: undefined,
    where: () => "/lightsout/kubeconfig",
    isMissing: () => isNew && kubeconfig.texts.length === 0,
    async keep(text) {
      if (kubeconfig.fails !== undefined) throw new LightsoutError("LO_KUBECONFIG", kubeconfig.fails);
      kubeconfig.texts.push(text);
      return kubeconfig.where();
    },
  };
  return kubeconfig;
}

/** The CNI of the fake cluster, which gives its pods a network. */
export interface FakeCni extends Cni {
  /** How often the CNI was installed. */
  installed: number;
  /** If set, the installation fails with this message. */
  fails: string | undefined;
}

/** @param networked called when pods have a network */
export function createFakeCni(networked: () => void): FakeCni {
  const cni: FakeCni = {
    installed: 0,
    fails: undefined,
    describe: () => "applies cni.yaml",
    async install() {
      if (cni.fails !== undefined) throw new LightsoutError("LO_CNI", cni.fails);
      cni.installed += 1;
      networked();
      return "1 object from cni.yaml";
    },
  };
  return cni;
}
