import { expect, test } from "vitest";
import { createDigest, digestParameters } from "#adapters/power/digest.ts";

// The example of RFC 7616, section 3.9.1.
const mufasa = () => createDigest({ user: "Mufasa", password: "Circle of Life" }, () => "f2/wE4q74E6zIJEtWaHKaf5wv/H5QzzpXusqGemxURZJ");
const challenge = (algorithm: string) =>
  `Digest realm="http-auth@example.org", qop="auth, auth-int", algorithm=${algorithm}, nonce="7ypf/xlj9XXwfDPEoM4URrv/xwf94BcCAzFZH4GiTo0v", opaque="FQhe/qaU925kfnzjCev0ciny7QMkPqMAFRtzCUYo5tdS"`;

test.each([
  ["MD5", "8ca523f5e9506fed4657c9700eebdbec"],
  ["SHA-256", "753927fa0e85d155564e2e272a28d1802ca10daf4496794697cf8db5856cb6c1"],
])("a challenge with %s is answered as in the RFC", (algorithm, response) => {
  const digest = mufasa();
  digest.learn(challenge(algorithm));
  expect(Object.fromEntries(digestParameters(digest.authorization("GET", "/dir/index.html") ?? ""))).toMatchObject({
    response,
    nc: "00000001",
    opaque: "FQhe/qaU925kfnzjCev0ciny7QMkPqMAFRtzCUYo5tdS",
  });
});

test("one challenge serves many requests, and a new one starts the count again", () => {
  const digest = mufasa();
  expect(digest.authorization("GET", "/")).toBeUndefined();
  digest.learn(challenge("MD5"));
  digest.authorization("GET", "/");
  expect(digest.authorization("GET", "/")).toContain("nc=00000002");
  expect(digest.learn('Digest realm="a \\"b\\"", nonce="n",stale="true",qop="auth"')).toMatchObject({ realm: 'a "b"', stale: true });
  expect(digest.authorization("GET", "/")).toMatch(/realm="a \\"b\\"".*nc=00000001/);
});

test.each([
  undefined,
  'Basic realm="r"',
  'Digest realm="r", qop="auth"',
  'Digest realm="r", nonce="n", qop="auth-int"',
  challenge("SHA-1"),
])("nothing that depends on the password is sent in answer to %s", (header) => {
  const digest = mufasa();
  expect(digest.learn(header)).toBeUndefined();
  expect(digest.authorization("GET", "/")).toBeUndefined();
});
