/** Calls `ask` once for each key. Forgets all answers when it has `most` of them. The answer `undefined` is not remembered. */
export function memoize<Answer, Key = string>(ask: (about: Key) => Answer, most = Number.POSITIVE_INFINITY): (about: Key) => Answer {
  let answers = new Map<Key, Answer>();
  return (about) => {
    const known = answers.get(about);
    if (known !== undefined) return known;
    const answer = ask(about);
    if (answers.size >= most) answers = new Map();
    answers.set(about, answer);
    return answer;
  };
}
