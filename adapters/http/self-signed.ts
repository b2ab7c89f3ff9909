import { createPrivateKey, createPublicKey, randomBytes, sign, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { AsnConvert, OctetString } from "@peculiar/asn1-schema";
import {
  AlgorithmIdentifier,
  AttributeTypeAndValue,
  AttributeValue,
  BasicConstraints,
  Certificate,
  ExtendedKeyUsage,
  Extension,
  Extensions,
  GeneralName,
  id_ce_basicConstraints,
  id_ce_extKeyUsage,
  id_ce_keyUsage,
  id_ce_subjectAltName,
  id_kp_serverAuth,
  KeyUsage,
  KeyUsageFlags,
  Name,
  RelativeDistinguishedName,
  SubjectAlternativeName,
  SubjectPublicKeyInfo,
  TBSCertificate,
  Validity,
  Version,
} from "@peculiar/asn1-x509";
import { dayMs } from "#events";

// The ASN.1 packages have 80 files, and most starts make no certificate. So load this file with `import()`.

const ecdsaWithSha256 = "1.2.840.10045.4.3.2";
const commonName = "2.5.4.3";

/** A self-signed server certificate (RFC 5280) for these names and addresses, PEM. */
export function signOwn(pem: string, options: { names: readonly string[]; now: number; days: number }): string {
  const { days, names, now } = options;
  const key = createPrivateKey(pem);
  const algorithm = new AlgorithmIdentifier({ algorithm: ecdsaWithSha256 });
  const called = new AttributeTypeAndValue({ type: commonName, value: new AttributeValue({ utf8String: "Lightsout" }) });
  const name = new Name([new RelativeDistinguishedName([called])]);
  const alternatives = names.map((text) => new GeneralName(isIP(text) ? { iPAddress: text } : { dNSName: text }));
  const extension = (extnID: string, critical: boolean, value: object) =>
    new Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });
  const tbsCertificate = new TBSCertificate({
    version: Version.v3,
    // Positive, and without a leading zero.
    serialNumber: Uint8Array.from([1, ...randomBytes(15)]).buffer,
    signature: algorithm,
    issuer: name,
    // Valid from a day ago, because clocks may differ.
    validity: new Validity({ notBefore: new Date(now - dayMs), notAfter: new Date(now + days * dayMs) }),
    subject: name,
    subjectPublicKeyInfo: AsnConvert.parse(createPublicKey(key).export({ type: "spki", format: "der" }), SubjectPublicKeyInfo),
    extensions: new Extensions([
      extension(id_ce_basicConstraints, true, new BasicConstraints()),
      extension(id_ce_keyUsage, true, new KeyUsage(KeyUsageFlags.digitalSignature)),
      extension(id_ce_extKeyUsage, false, new ExtendedKeyUsage([id_kp_serverAuth])),
      extension(id_ce_subjectAltName, false, new SubjectAlternativeName(alternatives)),
    ]),
  });
  const signature = sign("sha256", Buffer.from(AsnConvert.serialize(tbsCertificate)), key);
  const der = AsnConvert.serialize(
    new Certificate({ tbsCertificate, signatureAlgorithm: algorithm, signatureValue: Uint8Array.from(signature).buffer }),
  );
  return new X509Certificate(Buffer.from(der)).toString();
}
