/** `permit.gate()` as a statement, or after `void`. */
const unawaited = /(?:(?:[;{})]|\belse|(?<!=>\s*)\n)[ \t]*|\bvoid )[\w$.]+\.gate\(\)[ \t]*(?:[;}]|\/\/|$)/m;

/**
 * Whether source code calls a permit's gate without waiting for it, as the first release taught. Such an act sends its request at once, so
 * its intent must be written before it begins. Only the code can tell: when the call shows it, the request is already out.
 */
export const leavesGateUnawaited = (source: string): boolean => source.includes(".gate()") && unawaited.test(`\n${source}`);
