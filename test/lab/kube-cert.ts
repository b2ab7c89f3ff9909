import { generateKeyPairSync } from "node:crypto";
import { commonName, keyPem, makeCertificate } from "./certificate.ts";

/** A certificate and its key as PEM, and the CA that signed it. Made fresh at every start, good for nothing but a test. */
export interface LabCertificate {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Makes a CA and a server certificate for 127.0.0.1 and localhost, or a client certificate. */
export function createLabCertificate(name: string, usage: "client" | "server" = "server"): LabCertificate {
  const { caKey: _, ...certificate } = createLabAuthority(name, usage);
  return certificate;
}

/** The same with the key of the CA, for a program that signs more. */
export function createLabAuthority(name: string, usage: "client" | "server" = "server"): LabCertificate & { readonly caKey: string } {
  const authority = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const server = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const issued = { issuer: [commonName(`${name} CA`)], issuerKey: authority.privateKey, days: [-1, 3650] } as const;
  return {
    ca: makeCertificate({ ...issued, subject: issued.issuer, subjectKey: authority.publicKey }),
    cert: makeCertificate({ ...issued, subject: [commonName(name)], subjectKey: server.publicKey, usage }),
    caKey: keyPem(authority.privateKey),
    key: keyPem(server.privateKey),
  };
}
