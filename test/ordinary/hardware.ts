import type { FakeMachine } from "#functions/testing/mod.ts";

/** The parts of one machine that can break, or that an operator can touch. */
export interface Hardware {
  readonly box: FakeMachine;
  setCord(isIn: boolean): void;
  setSupply(works: boolean): void;
  setLink(isUp: boolean): void;
  isPluggedIn(): boolean;
  /** Whether its console shows a boot that has failed. */
  hasFailedBoot(): boolean;
  /** Whether it is off, hung or has failed to boot. A machine that has only lost its network is not dead. */
  isDead(): boolean;
}

/** From now on, the machine has power only while its outlet, its cord and its supply all pass it on. */
export function wireUp(box: FakeMachine): Hardware {
  const { feed, hang } = box;
  const chain = { outlet: true, cord: true, supply: true };
  const { standby } = box.host.watts;
  const switchOf = (part: keyof typeof chain) => (isLive: boolean, byLightsout?: boolean) => {
    chain[part] = isLive;
    // The fake meter shows the standby load whenever its outlet is on, even if no power reaches the machine.
    if (part !== "outlet") box.host.watts = { ...box.host.watts, standby: chain.cord && chain.supply ? standby : 0 };
    feed(chain.outlet && chain.cord && chain.supply, byLightsout);
  };
  box.feed = switchOf("outlet");
  let hungKernel: string | undefined;
  box.hang = () => {
    hungKernel = box.kernel();
    hang();
  };
  const isLate = () => box.uptimeMs() > box.host.bootMs && box.listensFrom() === Number.POSITIVE_INFINITY;
  const hasFailedBoot = () => box.power() === "on" && box.host.neverBoots && isLate();
  return {
    box,
    setCord: switchOf("cord"),
    setSupply: switchOf("supply"),
    setLink(isUp) {
      box.isolate(!isUp);
      // AMT and Wake-on-LAN use the host's network port.
      box.bmc.silent = !isUp && !["redfish", "proxmox"].includes(box.facts.bmc?.kind);
    },
    isPluggedIn: () => chain.cord,
    hasFailedBoot,
    isDead: () => box.power() === "off" || box.kernel() === hungKernel || hasFailedBoot(),
  };
}
