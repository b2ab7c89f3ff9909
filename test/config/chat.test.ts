import { expect, test } from "vitest";
import { parseConfig } from "#config/load.ts";
import { editorErrors } from "./editor.ts";

const env = { TOPIC: "https://ntfy.sh/s3cret", SAME: "https://NTFY.sh/s3cret/", TOKEN: "s3cret" };
const load = (text: string, unset = false) => parseConfig(text, { file: "lightsout.yaml", folder: "/nowhere", env, unset });
const token = `"\${env:TOKEN}"`;

test("short and long forms load, and editors accept them", () => {
  const text = `
people:
  sam: { role: admin, ntfy: "\${env:TOPIC}", discord: 1234567890123456789 }
  kim: { role: operator, telegram: 48151623 }
  team: { slack: "#hall-2", telegram: -1001234567890 }
  oncall: { pagerduty: ${token}, alertmanager: "http://am:9093" }
  europe: { pagerduty: { key: ${token}, api: "https://events.eu.pagerduty.com" } }
notify:
  telegram: ${token}
  discord: { token: ${token} }
  slack: { app: ${token}, bot: ${token} }
`;
  expect(load(text).people.sam?.addresses.discord).toBe("1234567890123456789");
  expect(editorErrors(text)).toEqual([]);
});

test.for([
  ["people: { sam: { ntfy: https://ntfy.sh/s3cret } }", "A secret is stored directly in this file"],
  [`people: { sam: { ntfy: "\${env:TOPIC}" }, kim: { ntfy: "\${env:SAME}" } }`, "sam has the same address"],
  ['people: { kim: { telegram: "@kim" } }', "a @name can change its owner"],
  ["people: { kim: { telegram: 42 } }", "notify.telegram is missing"],
  [`notify: { telegram: { token: ${token}, api: "http://bots.example" } }`, "A token needs https"],
  [`notify: { telegram: { token: ${token}, api: nonsense } }`, "is not a valid URL"],
  ['people: { kim: { alertmanager: { url: "https://am", user: kim } } }', "incomplete or conflict"],
] as const)("%s is refused", ([text, why]) => {
  expect(() => load(text)).toThrow(why);
});

test("a file with several topics can be checked where their variables are not set", () => {
  expect(() => load(`people: { sam: { ntfy: "\${env:A}" }, kim: { ntfy: "\${env:B}" } }`, true)).not.toThrow();
});
