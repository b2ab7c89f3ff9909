/** What people have approved in a run, and when. */
export class Approved extends Map<string, number> {
  /** The guards whose own question a person has approved. */
  readonly guards: ReadonlySet<string>;

  constructor(things: Iterable<readonly [string, number]>, guards: Iterable<string>) {
    super(things);
    this.guards = new Set(guards);
  }

  /** Also knows the bare name of a guard, which is what guards of the first release ask for. */
  override has(key: string): boolean {
    return super.has(key) || this.guards.has(key);
  }
}
