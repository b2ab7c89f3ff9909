/** Calls `compute` once for each key. Forgets all answers when it has `max` of them. The answer `undefined` is not remembered. */
export function memoize<Answer, Key = string>(compute: (key: Key) => Answer, max = Number.POSITIVE_INFINITY): (key: Key) => Answer {
  let answers = new Map<Key, Answer>();
  return (key) => {
    const known = answers.get(key);
    if (known !== undefined) return known;
    const answer = compute(key);
    if (answers.size >= max) answers = new Map();
    answers.set(key, answer);
    return answer;
  };
}
