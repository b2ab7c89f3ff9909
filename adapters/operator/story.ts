/** Who or what started a run. */
export interface RunCause {
  /** `run`: another run started it. `program`: an alert, a webhook or a message on NATS. */
  readonly is: "person" | "lightsout" | "program" | "run";
  /** Who began it all: also for a run that another run started, the person or the part of Lightsout. */
  readonly by: string;
  /** The reason that was given with the event. */
  readonly reason?: string;
  /** The id of the run that started this one. */
  readonly parent?: string;
  /** All of that in words, such as `requested by alex: new firmware`. It includes the cause of the parent. */
  readonly text: string;
}

/** A run as people are told of it, in the same words in every interface. */
export interface RunStory {
  readonly cause: RunCause;
  /** One sentence on what it does or how it ended, such as `gpu-01 was upgraded: Talos v1.13.9 to v1.14.0`. */
  readonly says: string;
}
