/** HAProxy cannot remove the first certificate of a list without a reload. So the list begins with this one, which serves no name. */
import { generateKeyPairSync, sign } from "node:crypto";

const TAG = { integer: 0x02, bitString: 0x03, objectId: 0x06, text: 0x0c, time: 0x17, sequence: 0x30, set: 0x31 } as const;
const ECDSA_WITH_SHA256 = Buffer.from("2a8648ce3d040302", "hex");
const COMMON_NAME = Buffer.from("550403", "hex");

/** Returns a self-signed certificate and its key, as PEM. It is encoded here, because the X.509 library takes long to load. */
export function placeholderPem(): string {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const algorithm = der(TAG.sequence, der(TAG.objectId, ECDSA_WITH_SHA256));
  const name = der(TAG.sequence, der(TAG.set, der(TAG.sequence, der(TAG.objectId, COMMON_NAME), der(TAG.text, Buffer.from("unused.invalid")))));
  const validity = der(TAG.sequence, der(TAG.time, Buffer.from("200101000000Z")), der(TAG.time, Buffer.from("491231000000Z")));
  const serial = der(TAG.integer, Buffer.of(1));
  const body = der(TAG.sequence, serial, algorithm, name, validity, name, publicKey.export({ type: "spki", format: "der" }));
  const certificate = der(TAG.sequence, body, algorithm, der(TAG.bitString, Buffer.of(0), sign("sha256", body, privateKey)));
  const lines = certificate.toString("base64").match(/.{1,64}/g)!;
  const key = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  return ["-----BEGIN CERTIFICATE-----", ...lines, "-----END CERTIFICATE-----", key].join("\n");
}

function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  if (length < 0x80) return Buffer.concat([Buffer.of(tag, length), content]);
  const encodedLength = length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...encodedLength), content]);
}
