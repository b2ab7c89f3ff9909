// Every call ends at its deadline, whatever its peer does, and leaves nothing behind that could be sent later.
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, test } from "vitest";
import { type ActVerb, type Clock, type Permit, systemClock } from "#events";
import { mintPermit } from "#events/runs/permit.ts";
import { adjustableClock } from "#test/lab/adjustable-clock.ts";
import { type Peer, startDroppingPeers, startStalledPeer, type Wire } from "./silent-peers.ts";

/** The client under test. Its machine is called `m1`. */
export interface Caller {
  call(signal: AbortSignal): Promise<unknown>;
  readonly act?: { readonly verb: ActVerb; run(permit: Permit): Promise<unknown> };
  close?(): unknown;
}

export interface Adapter {
  readonly name: string;
  readonly wire: Wire;
  open(port: number, clock: Clock): Caller | Promise<Caller>;
  /** Its calls take no signal, and end at a deadline of their own. */
  readonly hasOwnDeadline?: true;
  /** Its library cannot cancel an attempt to connect. No request waits for that socket. */
  readonly keepsConnecting?: true;
}

/** Counts turns of a timer, not time, so a busy host gets longer. The clients' own timeouts of some seconds do not fit into them. */
async function within(turns: number, isDone: () => boolean): Promise<void> {
  for (let turn = 0; turn < turns && !isDone(); turn += 1) await sleep(10);
}

function track(start: (signal: AbortSignal) => Promise<unknown>) {
  const deadline = new AbortController();
  const call = { hasEnded: false, error: undefined, expire: () => deadline.abort(new DOMException("too late", "TimeoutError")) };
  start(deadline.signal).then(
    () => Object.assign(call, { hasEnded: true }),
    (error) => Object.assign(call, { hasEnded: true, error }),
  );
  return call;
}

async function check({ hasOwnDeadline, keepsConnecting, open }: Adapter, peer: Peer, { expect, onTestFinished }): Promise<void> {
  // The clock almost stands still until the test passes the deadline.
  const clock = adjustableClock(systemClock, 0.001);
  const { act, call, close } = await open(peer.port, clock);
  onTestFinished(async () => {
    clock.speed(1000);
    peer.close();
    await close?.();
  });
  let gates = 0;
  const gate = async () => {
    gates += 1;
  };
  const permit = (signal: AbortSignal) => mintPermit({ run: "r1", step: "s", attempt: 1, machine: "m1", verb: act.verb, gate, signal });
  const expectEnded = async (calls: ReturnType<typeof track>[]) => {
    await within(150, () => calls.every(({ hasEnded }) => hasEnded));
    expect(calls.map(({ hasEnded }) => hasEnded)).toEqual(calls.map(() => true));
  };

  const first = track(call);
  await expect.poll(() => peer.isReached() || first.hasEnded, { interval: 10 }).toBe(true);
  const acting = act && track((signal) => act.run(permit(signal)));
  const others = [track(call), track(call), track(call), ...(acting ? [acting] : [])];
  await within(5, () => false);

  // These calls may wait behind the first one, whose deadline is later.
  for (const other of others) other.expire();
  if (!hasOwnDeadline) await expectEnded(others);
  first.expire();
  if (!hasOwnDeadline) await expectEnded([first]);
  clock.speed(1000);
  await expectEnded([first, ...others]);
  if (acting) expect(acting.error).toMatchObject({ effect: gates === 0 ? "none" : "unknown" });

  await within(5, () => false);
  const before = { received: peer.received(), gates };
  peer.wake();
  await within(5, () => false);
  expect({ received: peer.received(), gates }).toEqual(before);
  if (!keepsConnecting) expect(peer.connecting()).toBe(0);
}

/** Runs several calls of each adapter at once against three peers that never finish an answer. */
export function deadlineContract(adapters: readonly Adapter[]): void {
  describe("a peer that drops packets", () => {
    // For a client that sends datagrams, this peer is the same as the next.
    const connecting = adapters.filter(({ wire }) => wire.over === "tcp");
    let peers: Awaited<ReturnType<typeof startDroppingPeers>>;
    beforeAll(async () => {
      peers = await startDroppingPeers(connecting.length);
    });
    afterAll(() => peers.close());
    test.concurrent.for(connecting)("$name", async (adapter, context) => check(adapter, await peers.take(), context));
  });
  describe.for([
    ["never answers", "at once"],
    ["stops halfway through its answer", "halfway"],
  ] as const)("a peer that %s", ([, stalls]) => {
    test.concurrent.for(adapters)("$name", async (adapter, context) =>
      check(adapter, await startStalledPeer(adapter.wire, stalls), context),
    );
  });
}
