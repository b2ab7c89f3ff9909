// What Proxmox does by itself: membership, the start at boot, and high availability (pve-ha-manager, README).
import type { Clock } from "#events";
import { hasQuorum, listGuests, type ProxmoxCluster } from "#test/lab/proxmox-cluster.ts";
import { start } from "#test/lab/proxmox-vm.ts";
import type { FakeGuest, FakeVm } from "./guest.ts";
import type { FakeHost } from "./host.ts";

const tickMs = 1000;
const offlineMs = 5000;
const watchdogMs = 60_000;
const haLockMs = 120_000;
const statusExpiresMs = 300_000;

/** Returns a function that tells for how long a condition has been true for a key. */
function createStopwatch(clock: Clock): (key: string, isTrue: boolean) => number {
  const since = new Map<string, number>();
  return (key, isTrue) => {
    if (!isTrue) since.delete(key);
    else if (!since.has(key)) since.set(key, clock.mono());
    return isTrue ? clock.mono() - since.get(key) : 0;
  };
}

/** Runs until the clock is killed. */
export async function runDaemons(cluster: ProxmoxCluster<FakeGuest>, hosts: readonly FakeHost[], clock: Clock): Promise<void> {
  const { down, lastLists, vms } = cluster;
  const awayFor = createStopwatch(clock);
  const inquorateFor = createStopwatch(clock);
  const stoppedFor = createStopwatch(clock);
  const works = ({ box }: FakeHost): boolean => box.up() && hasQuorum(cluster, box.name);
  let lastList = listGuests(cluster);

  const updateMembership = (node: string, isAway: boolean, awayMs: number): void => {
    if (awayMs >= offlineMs) down.add(node);
    else down.delete(node);
    if (isAway) lastLists.set(node, { guests: lastLists.get(node)?.guests ?? lastList, hasExpired: awayMs >= statusExpiresMs });
    else lastLists.delete(node);
  };

  const startGuests = (host: FakeHost, guests: readonly FakeVm[]): void => {
    for (const vm of guests) {
      if (host.hasToStartGuests) vm.host.box.feed(true);
      if (vm.ha === "fence") vm.ha = "started";
      // HA checks its VMs every ten seconds.
      const isDue = stoppedFor(vm.host.name, vm.ha === "started" && vm.host.power() === "off") >= 10_000;
      const startsAtBoot = host.hasToStartGuests && vm.config.onboot === "1" && !vm.ha;
      if ((isDue || startsAtBoot) && !vm.lock) start(vm, "host");
    }
    host.hasToStartGuests = false;
  };

  const recoverElsewhere = (vm: FakeVm, awayMs: number): void => {
    const target = awayMs >= watchdogMs && hosts.find(works);
    if (!target) return;
    vm.ha = "fence";
    if (awayMs < haLockMs) return;
    const { box } = vm.host;
    box.feed(false);
    box.isolate(false);
    box.feed(true);
    Object.assign(vm, { node: target.box.name, lock: undefined, ha: "started" });
    start(vm, "ha");
  };

  const runOn = (host: FakeHost): void => {
    const { box } = host;
    const isAway = !box.up() || host.isSplit;
    const awayMs = awayFor(box.name, isAway);
    updateMembership(box.name, isAway, awayMs);
    const guests = vms.filter(({ node }) => node === box.name);
    // Whatever a test does to a guest, it cannot boot on a hung host.
    if (host.isHung()) for (const vm of guests) vm.host.box.hang();
    const managed = guests.filter(({ ha }) => ha === "started" || ha === "fence");
    // The default watchdog is part of the kernel, and hangs with it.
    const isArmed = managed.length > 0 && !host.hasToStartGuests && !host.isHung();
    if (inquorateFor(box.name, isArmed && !hasQuorum(cluster, box.name)) >= watchdogMs) box.panic(0);
    if (works(host)) startGuests(host, guests);
    else for (const vm of managed) recoverElsewhere(vm, awayMs);
  };

  for (; ; await clock.sleep(tickMs)) {
    hosts.forEach(runOn);
    lastList = listGuests(cluster);
  }
}
