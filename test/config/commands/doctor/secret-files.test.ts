import { writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { checkFiles } from "#config/commands/doctor/files.ts";
import { loadConfig } from "#config/load.ts";
import { newFile } from "../init/run.ts";

test.for([
  ["s3cret\n\n", "ends with a blank line"],
  ["s3cret\r\n\r\n", "ends with a blank line"],
  ["s3cret \n", "ends with white space"],
  ["s3cret\u00a0", "ends with white space"],
  ["\ts3cret", "starts with white space"],
  ["s3 cret\r\n", "can be read"],
  ["-----BEGIN\ns3cret\n\n", "can be read"],
])("of a secret file with %j, doctor says that it %s", ([secret, says]) => {
  const file = newFile(`machines: { a: { bmc: { kind: redfish, address: 10.0.10.1, user: u, password: "\${file:secret}" } } }`);
  writeFileSync(file.replace("lightsout.yaml", "secret"), secret, { mode: 0o600 });
  const findings = checkFiles(loadConfig(file, { env: {} }));
  expect(findings).toMatchObject([{ result: says === "can be read" ? "ok" : "warning", seen: expect.stringContaining(says) }]);
  expect(JSON.stringify(findings)).not.toContain("s3");
});
