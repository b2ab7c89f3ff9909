/** Returns a function to call when one of `total` is done. It prints at most ten lines, and the last one. */
export function createProgress(total: number, say: (line: string) => void): () => void {
  const every = Math.max(5, Math.ceil(total / 10));
  let done = 0;
  return () => {
    done += 1;
    if (done % every === 0 || done === total) say(`  ${done} of ${total}`);
  };
}
