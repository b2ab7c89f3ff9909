/** What Lightsout would do if a machine hung now. */
export const readinessStates = ["recover", "ask", "observe", "blocked", "unknown"] as const;

export type ReadinessState = (typeof readinessStates)[number];

/** Why a machine is not protected: a person's choice, a limit of its declared hardware, a short wait, or a fault. */
export const readinessClasses = ["chosen", "limit", "wait", "fault"] as const;

export type ReadinessClass = (typeof readinessClasses)[number];
