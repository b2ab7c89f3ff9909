/** The cells that are known to fail, each with the rules that it may break. Remove a line with its fix. */
export const expectedFailures: Readonly<Record<string, readonly string[]>> = {};
