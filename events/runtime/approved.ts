/** The items that operators have approved in a run, each with the time of its approval. */
export class Approved extends Map<string, number> {
  /** The names of the guards whose own approval request an operator has approved. */
  readonly guards: ReadonlySet<string>;

  constructor(things: Iterable<readonly [string, number]>, guards: Iterable<string>) {
    super(things);
    this.guards = new Set(guards);
  }

  /** Also accepts the bare name of a guard, because guards that were written for the first release look approvals up by that name. */
  override has(key: string): boolean {
    return super.has(key) || this.guards.has(key);
  }
}
