import { path, section, whole } from "#adapters/values.ts";

/** `etcd`: how to ask the members on the control planes. */
export const etcd = section({
  ca: path.describe("File with the certificate authority of etcd."),
  cert: path.describe("File with a client certificate of that authority."),
  key: path.describe("File with the key of that certificate."),
  port: whole(1, 65_535).prefault("2379").describe("The client port of etcd at the address of each control plane."),
});
