import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkFiles } from "#config/commands/doctor/files.ts";
import { declaredSite } from "#test/config/declared.ts";

test.each([
  ["worker.yaml", "a: ENC[AES256_GCM,data:a,type:str]\nsops: {version: 3.9.0}\n", "worker.yaml is encrypted with SOPS"],
  ["patches/gpu.yaml", Buffer.from("\0GITCRYPT\0\xff\xfe", "latin1"), "gpu.yaml is encrypted with git-crypt"],
])("doctor fails for an encrypted %s", async (file, content, seen) => {
  const { config, folder } = await declaredSite();
  writeFileSync(join(folder, file), content);
  const failures = checkFiles({ config, secretFiles: new Set() }).filter(({ result }) => result === "failure");
  expect(failures).toMatchObject([{ seen: expect.stringContaining(seen), todo: expect.stringContaining("lightsout init --cluster") }]);
});
