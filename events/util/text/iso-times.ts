/** A time that is a word of its own: not part of a name, the value of an annotation, or an example of what to write. */
const isoTime = /(?<=^|[\s(]|\[\d+m)(?<!such as |like )\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)(?![\w-]|\.\w)/g;

/** Replaces each ISO 8601 time in a message. `format` gets milliseconds since the epoch. */
export const formatIsoTimes = (text: string, format: (at: number) => string): string =>
  text.replace(isoTime, (time) => (Number.isNaN(Date.parse(time)) ? time : format(Date.parse(time))));
