import { createHash, generateKeyPairSync, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { explain, LightsoutError } from "#events";

/** A certificate, followed by the certificates that signed it, and its private key, both PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/**
 * The SHA-256 of the public key, as `sha256:` and 64 hexadecimal digits. `lightsout login` pins it, and people compare it. It stays the
 * same when a certificate is renewed with the same key. `kubeadm` identifies certificate authorities in the same way.
 */
export const fingerprintOf = ({ publicKey }: Pick<X509Certificate, "publicKey">): string =>
  `sha256:${createHash("sha256")
    .update(publicKey.export({ type: "spki", format: "der" }))
    .digest("hex")}`;

/**
 * The certificate of a pair. Throws `LO_HTTP_CERTIFICATE` if no server can use the pair: a part cannot be read, or the key belongs to
 * another certificate.
 */
export function readPair(pair: KeyPair): X509Certificate {
  try {
    createSecureContext(pair);
    return new X509Certificate(pair.cert);
  } catch (error) {
    // OpenSSL's message contains no part of the key.
    throw new LightsoutError("LO_HTTP_CERTIFICATE", `the API's certificate and key cannot be used: ${explain(error)}`, {
      hint: "Check the files in http.tls: both must be PEM, and the key must match the certificate",
    });
  }
}

/** A new private key: ECDSA with P-256. */
export const createKey = (): string =>
  generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ type: "pkcs8", format: "pem" }).toString();
