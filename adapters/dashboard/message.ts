import type { Board, Role } from "../operator/port.ts";

/** The lists of the board of which only changed items are sent. */
export type List = "machines" | "runs" | "questions";

/** `order` has the ids of all items. It is absent if they are the same, in the same order. */
export type ListChange<Item> = { readonly changed: readonly Item[]; readonly order?: readonly string[] };

/** What differs between two boards. */
export interface Change {
  readonly parts?: Partial<Omit<Board, List>>;
  readonly lists?: { readonly [Name in List]?: ListChange<Board[Name][number]> };
}

/** One event of a page's stream. The first has the whole board, if there is one; later ones have changes, or only the time. */
export interface Message extends Change {
  /** When the board was read, by the server's clock. */
  readonly now: number;
  readonly board?: Board | undefined;
  /** Why no newer board can be read. */
  readonly stale?: string | undefined;
  /** Who has a page open at this worker. */
  readonly people: readonly string[];
}

/** All that a page needs for its first paint. The browser asks for it while it still loads the script. */
export interface InitialState {
  readonly me: { readonly name: string; readonly role: Role };
  readonly board: Board;
  readonly now: number;
}
