/** The status that the expressions read. */
export const celStatus = {
  phase: "Running",
  conditions: [{ type: "Other" }, { type: "Ready", reason: "Fine" }],
  byNode: { w1: { ok: true } },
  ready: 3,
  empty: "",
  pattern: "(?=R)",
  at: "2026-03-01T10:00:00.123456+00:00",
  free: "5Gi",
};

const cases: readonly (readonly [string, boolean | "error"])[] = [
  ['S.phase.matches("(?i)^running")', true],
  ['S.phase.matches("^[[:alpha:]]+$")', true],
  ['!S.phase.matches ("^[[:upper:]]")', false],
  [String.raw`matches(S.phase, r"\A\pL+\z")`, true],
  ["S.phase.matches(S.pattern)", "error"],
  [`size(".matches(") == 9 && size(b"ab") == 2 && '''a'b''' == "a'b" && 0x10 == 16 && 2u > 1u`, true],
  ['has(S.conditions[1].reason) && has(S.byNode["w1"].ok)', true],
  ["has(S.conditions[0].reason)", false],
  ['!has(S.byNode["w2"].ok)', "error"],
  ['S.?absent[?"a"].orValue("") == ""', true],
  ['S.conditions.exists(c, c.reason == "Fine")', true],
  ["S.ready - (2 - 1) == 2 && (S.ready + 1) * -2 == -8 && (S.ready > 2 ? 1.0 : 2.0) / 2.0 == 0.5", true],
  ['{"a": [1, 3]}["a"].exists(n, n == S.ready)', true],
  ['timestamp(S.at) > timestamp("2026-03-01T11:00:00.123+01:00")', true],
  ['timestamp(S.at) - timestamp("2026-03-01T10:00:00Z") == duration("123456us")', true],
  ['timestamp(S.at).getHours("Asia/Tokyo") == 19 && timestamp(S.at).getDayOfYear() == 59', true],
  ["type(timestamp(S.at)) == google.protobuf.Timestamp && int(timestamp(S.at)) == 1772359200", true],
  ['timestamp("2026-02-30T00:00:00Z" + S.empty) > timestamp(S.at)', "error"],
  ['duration("1s") - duration("2.5s") == duration("-1.5s") && duration("1h30m").getMinutes() == 90', true],
  ['duration(S.empty + "s") < duration("1s")', "error"],
  ['quantity(S.free).isGreaterThan(quantity("1Gi")) && quantity("700m") == quantity("0.7") && isQuantity("-1")', true],
  ['semver("1.2.3").isLessThan(semver("1.10.0")) && !isSemver("1.02.3")', true],
  ["int(S.empty) == 0", "error"],
  ['int("12") == 12 && string(S.ready) == "3" && double(S.ready) > 2.5', true],
  ['" ÄB ".trim().lowerAscii() == "Äb" && S.phase.substring(S.phase.indexOf("i")) == "ing"', true],
];

/** Expressions with their results. A peer test confirms each against the API server. */
export const celCases = cases.map(([expression, result]) => [expression.replaceAll(/\bS\./g, "object.status."), result] as const);
