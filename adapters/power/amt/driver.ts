import { ignoreDeviceFailure } from "#events";
import { hostInUrl } from "../../url-host.ts";
import { login, network, type ProbeTarget, powerDriver, type Recognised } from "../driver.ts";
import { createConnection, httpDeviceOf } from "../http.ts";
import { fetchBmcCertificate, tls } from "../tls.ts";
import { wsmanPath } from "./link.ts";
import { amtCan, createAmtPower } from "./power.ts";
import { versionIn } from "./readings.ts";

const port = 16_993;
const plainPort = 16_992;

export const amt = powerDriver({
  name: "Intel AMT",
  products: ["vpro"],
  port,
  plainPort,
  atMachine: { ports: [plainPort, port, 16_994, 16_995] },
  keys: { ...network, ...login, tls },
  usualLogin: { user: "admin", variable: "AMT_PASSWORD" },
  can: amtCan,
  probe,
  open: (options) => ({ create: (machine, bmc) => createAmtPower({ ...httpDeviceOf(machine.name, bmc, options), expect: machine }) }),
});

/** AMT names itself in the `Server` header, and its digest realm has a form of its own. Uses HTTP if the port has no TLS. */
async function probe({ host, legacy, port: asked, signal }: ProbeTarget): Promise<Recognised | undefined> {
  const shown = () => fetchBmcCertificate({ target: host, host, port: asked, legacy, signal });
  const certificate = asked === port ? await shown() : asked === plainPort ? undefined : await shown().catch(ignoreDeviceFailure);
  const check = certificate ? { pin: certificate.fingerprint, legacy } : ({ plain: true } as const);
  const connection = createConnection({ machine: host, address: `${hostInUrl(host)}:${asked}`, tls: check });
  try {
    const ask = () => connection.exchange({ method: "GET", path: wsmanPath, signal });
    // AMT often drops the first request after a pause.
    const { header } = await ask().catch(ask);
    const named = /^Intel\(R\) (Active Management Technology|Standard Manageability)/i.test(header("server") ?? "");
    if (!named && !/realm="Digest:[0-9A-F]{32}/.test(header("www-authenticate") ?? "")) return undefined;
    return { version: versionIn(header("server")) ?? "of an unknown version", ...(certificate && { certificate }) };
  } finally {
    await connection.close();
  }
}
