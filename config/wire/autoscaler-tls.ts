import { createPrivateKey, X509Certificate } from "node:crypto";
import type { MutualTls } from "#adapters/autoscaler/serve.ts";
import { readText } from "#adapters/files/read.ts";
import { explain, LightsoutError } from "#events";

/** Reads and checks the files of `autoscaler.tls`. With an empty `ca`, Node.js would accept the clients of every public authority. */
export async function readMutualTls(files: Readonly<Record<keyof MutualTls, string>>): Promise<MutualTls> {
  const read = async (part: keyof MutualTls, check: (text: string) => unknown) => {
    try {
      const text = await readText(files[part], "certificate");
      check(text);
      return text;
    } catch (error) {
      throw new LightsoutError("LO_AUTOSCALER", `${files[part]} cannot be used: ${explain(error)}`, {
        hint: `Correct autoscaler.tls.${part}`,
      });
    }
  };
  const cert = await read("cert", (text) => new X509Certificate(text));
  const key = await read("key", (text) => {
    if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(text))) throw new Error(`it is not the key of ${files.cert}`);
  });
  return { cert, key, ca: await read("ca", (text) => new X509Certificate(text)) };
}
