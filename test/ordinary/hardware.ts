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
  const switchOf = (part: keyof typeof chain) => (isLive: boolean, byLightsout?: boolean) => {
    chain[part] = isLive;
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
