import { type ChildProcess, execFile, spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { eventually } from "#test/adapters/triggers/site.ts";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import { kill } from "./child.ts";
import { freePort } from "./free-port.ts";

const run = promisify(execFile);
export const brokerPassword = "pass-of-the-broker";

/** The rights that docs/how-to/events.md#home-assistant gives to Lightsout. `reader` has too few, and clients without a login have all. */
const rights = `topic readwrite #
user lightsout
topic readwrite lightsout/home/#
topic readwrite homeassistant/device/lightsout-home/#
topic read homeassistant/status
user reader
topic read #
`;

/** Starts a real mosquitto that ends with the test. `keys` is `mqtt:` for its port with TLS; its own clients use `plainUrl`. */
export async function startMosquitto(program: string) {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-mosquitto-"));
  const file = (name: string, text: string) => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    return join(folder, name);
  };
  const [plain, secure] = await Promise.all([freePort(), freePort()]);
  const { ca, cert, key } = createLabCertificate("broker");
  const users = file("users", `lightsout:${brokerPassword}\nreader:${brokerPassword}\n`);
  await run("mosquitto_passwd", ["-U", users]);
  const config = `user ${userInfo().username}
allow_anonymous true
password_file ${users}
acl_file ${file("rights", rights)}
listener ${plain} 127.0.0.1
listener ${secure} 127.0.0.1
certfile ${file("cert", cert)}
keyfile ${file("key", key)}
`;
  const at = ["-h", "127.0.0.1", "-p", String(plain)];
  const children: ChildProcess[] = [];
  const broker = {
    plainUrl: `mqtt://127.0.0.1:${plain}`,
    keys: { url: `mqtts://127.0.0.1:${secure}`, user: "lightsout", password: `\${env:MQTT_PASSWORD}`, tls: { ca: file("ca", ca) } },
    publish: (topic: string, text: string, ...more: string[]) => run("mosquitto_pub", [...at, "-q", "1", "-t", topic, "-m", text, ...more]),
    /** Follows all topics with mosquitto_sub. Resolves when the retained messages have arrived. */
    async watch() {
      const child = spawn("mosquitto_sub", [...at, "-t", "#", "-F", "%t\\t%p"]);
      children.push(child);
      const messages: [topic: string, text: string][] = [];
      createInterface(child.stdout).on("line", (line) => messages.push(line.split("\t") as [string, string]));
      const texts = (topic: string) => messages.flatMap(([which, text]) => (which === topic ? text : []));
      while (texts("hello").length === 0) await broker.publish("hello", "there");
      return { messages, texts, json: (topic: string) => JSON.parse(texts(topic).at(-1) ?? "null") };
    },
    /** It remembers nothing of an earlier start. */
    async start() {
      children.push(spawn(program, ["-c", file("config", config)], { stdio: "ignore" }));
      await eventually(() => broker.publish("hello", "there"));
    },
    async kill() {
      await Promise.all(children.splice(0).map(kill));
    },
  };
  onTestFinished(() => broker.kill().then(() => rmSync(folder, { recursive: true })));
  await broker.start();
  return broker;
}
