// The health check of the container image: succeeds while Lightsout accepts events. LIGHTSOUT_URL sets the address, as for the CLI.
const url = new URL("/readyz", process.env.LIGHTSOUT_URL || "http://127.0.0.1:7480");
const { get } = await import(url.protocol === "https:" ? "node:https" : "node:http");
// Nothing secret is sent, so any certificate is accepted.
get(url, { rejectUnauthorized: false }, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1));
