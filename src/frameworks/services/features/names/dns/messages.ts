/** Turns a DNS query into its response: the header, error codes and EDNS (RFC 6891). */
import dns, { type DecodedPacket, type OptAnswer, type Question } from "dns-packet";
import type { Resolution } from "./answers.ts";
import { encodeResponse, HEADER_BYTES, type RawQuestion, type Sections } from "./response-encoder.ts";

export type Resolve = (question: Question) => Promise<Resolution>;

/** Without EDNS, and with it: the size that passes networks unfragmented. */
export const UDP_BYTES = { plain: 512, extended: 1_232 } as const;
const TCP_BYTES = 65_535;

/** The header has the lower four bits of a code, and the OPT record has the others. */
const CODES = { NOERROR: 0, FORMERR: 1, SERVFAIL: 2, NXDOMAIN: 3, NOTIMP: 4, REFUSED: 5, BADVERS: 16 } as const;
const RESPONSE_BIT = 1 << 15;
const OPCODE_BITS = 0xf << 11;
const COPIED_BITS = OPCODE_BITS | dns.RECURSION_DESIRED | dns.CHECKING_DISABLED;
const MAX_LABEL_BYTES = 63;
const MAX_NAME_BYTES = 255;

/** Resolves with undefined for a message that gets no response: one that is itself a response, or has an unreadable question. */
export async function respond(message: Buffer, isTcp: boolean, resolve: Resolve): Promise<Buffer | undefined> {
  if (message.length < HEADER_BYTES) return undefined;
  const [id, queryFlags, questionCount] = [message.readUInt16BE(0), message.readUInt16BE(2), message.readUInt16BE(4)];
  const question = questionCount === 0 ? undefined : readQuestion(message);
  if ((queryFlags & RESPONSE_BIT) !== 0 || (questionCount > 0 && question === undefined)) return undefined;

  const query = tryDecode(message);
  const [edns, secondEdns] = query?.additionals?.filter((record) => record.type === "OPT") ?? [];
  const maxBytes = isTcp ? TCP_BYTES : Math.min(Math.max(edns?.udpPayloadSize ?? 0, UDP_BYTES.plain), UDP_BYTES.extended);
  const reply = (code: keyof typeof CODES, sections: Sections = {}): Buffer => {
    const authority = code === "NOERROR" || code === "NXDOMAIN" ? dns.AUTHORITATIVE_ANSWER : 0;
    const flags = RESPONSE_BIT | (queryFlags & COPIED_BITS) | authority | (CODES[code] & 0xf);
    return encodeResponse({ ...sections, id, flags, question, opt: edns && optRecord(edns, CODES[code]) }, maxBytes);
  };

  if ((queryFlags & OPCODE_BITS) !== 0) return reply("NOTIMP");
  if (query === undefined || secondEdns !== undefined || (edns !== undefined && edns.name !== ".")) return reply("FORMERR");
  if (edns !== undefined && edns.ednsVersion !== 0) return reply("BADVERS");
  if (question === undefined || questionCount > 1) return reply("FORMERR");
  const resolution = await resolve({ ...query.questions![0]!, name: question.name }).catch(() => undefined);
  return resolution === undefined ? reply("SERVFAIL") : reply(resolution.code, resolution);
}

/** A label may contain any byte, even a dot. dns-packet changes such names, and a resolver discards a response to a changed question. */
function readQuestion(message: Buffer): RawQuestion | undefined {
  const labels: string[] = [];
  let offset = HEADER_BYTES;
  while (message[offset] !== 0) {
    const length = message[offset];
    if (length === undefined || length > MAX_LABEL_BYTES) return undefined;
    labels.push(message.toString("latin1", offset + 1, offset + 1 + length).replace(/[^\w-]/g, "?"));
    offset += 1 + length;
  }
  const nameEnd = offset + 1;
  // The type and the class follow the name.
  const end = nameEnd + 4;
  if (nameEnd - HEADER_BYTES > MAX_NAME_BYTES || end > message.length) return undefined;
  return { name: labels.join(".").toLowerCase(), bytes: message.subarray(HEADER_BYTES, end) };
}

function tryDecode(message: Buffer): DecodedPacket | undefined {
  try {
    return dns.decode(message);
  } catch {
    return undefined;
  }
}

/** Options and unknown flags are ignored. The DO flag is copied, although the zones are not signed (RFC 3225). */
function optRecord(received: OptAnswer, code: number): OptAnswer {
  const flags = received.flags & dns.DNSSEC_OK;
  return { ...received, name: ".", udpPayloadSize: UDP_BYTES.extended, extendedRcode: code >> 4, ednsVersion: 0, flags, options: [] };
}
