// How the guests of a host share its fate.
import type { FakeMachine } from "#functions/testing/mod.ts";
import type { FakeVm } from "./guest.ts";

export interface FakeHost {
  readonly box: FakeMachine;
  /** Only its cluster network has failed. */
  isSplit: boolean;
  /** It has booted, and has not started its guests yet. */
  hasToStartGuests: boolean;
  isHung(): boolean;
}

/** From now on, the guests hang, stop and lose their network at the same moment as the host. */
export function tieGuestsTo(box: FakeMachine, guests: () => readonly FakeVm[]): FakeHost {
  const { hang, isolate } = box;
  const boxes = (): FakeMachine[] => guests().map((vm) => vm.host.box);
  const lifeOf = (): string => `${box.kernel()} ${box.power()}`;
  let life = lifeOf();
  let hungIn: string | undefined;
  const host: FakeHost = { box, isSplit: false, hasToStartGuests: false, isHung: () => hungIn === lifeOf() };

  box.hang = () => {
    hungIn = lifeOf();
    hang();
    for (const guest of boxes()) guest.hang();
  };
  box.isolate = (isCut) => {
    isolate(isCut);
    for (const guest of boxes()) guest.isolate(isCut);
  };
  // A fake machine calls its followers after each change.
  box.system.followers.add(() => {
    if (life === lifeOf()) return;
    life = lifeOf();
    host.hasToStartGuests = true;
    for (const guest of boxes()) guest.feed(false);
  });
  return host;
}
