import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { smallRack, startScene } from "#test/e2e/lab.ts";
import { createLabCertificate } from "#test/lab/kube-cert.ts";
import { freePort } from "#test/peers/free-port.ts";

/** The files of `autoscaler.tls`, and the texts that a client needs. */
export function writeCertificates() {
  const folder = mkdtempSync(join(tmpdir(), "lightsout-autoscaler-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [server, client] = [createLabCertificate("lightsout"), createLabCertificate("autoscaler", "client")];
  const file = (name: string, text: string) => {
    writeFileSync(join(folder, name), text, { mode: 0o600 });
    return join(folder, name);
  };
  const tls = { cert: file("cert", server.cert), key: file("key", server.key), ca: file("ca", client.ca) };
  return { folder, tls, login: { ...client, ca: server.ca } };
}

/** The whole of Lightsout, with the machine `gpu` in the pool `big`, which cluster-autoscaler scales. */
export async function startScaled() {
  const { login, tls } = writeCertificates();
  const listen = `127.0.0.1:${await freePort()}`;
  const scene = await startScene(
    { onTestFinished },
    {
      machines: smallRack("dell"),
      change(config) {
        Object.assign(config, { trust: "ask", autoscaler: { listen, tls }, pools: { big: { scale: { idle: "2h" } } } });
        Object.assign(config.machines[0] ?? {}, { pool: "big" });
      },
    },
  );
  const hasId = async () => (await scene.lightsout.ports.capacity.fleet()).members.get("gpu")?.node?.template.providerId;
  return { scene, listen, login, tls, providerId: await scene.until("its Node has a provider id", hasId) };
}
