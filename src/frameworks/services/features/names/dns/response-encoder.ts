/**
 * Encodes a DNS response within a size limit. dns-packet encodes the records, but cannot compress names (RFC 1035, 4.1.4).
 *
 * Here the name of each record becomes a two-byte pointer to its first occurrence, in the question or in an earlier record.
 * Names in the data of a record stay whole, which RFC 2782 requires for the target of an SRV record.
 */
import dns, { type Answer, type OptAnswer } from "dns-packet";

export interface RawQuestion {
  /** In lower case, with one character for each byte. Bytes that no name in a zone can contain are `?`. */
  readonly name: string;
  /** As received, with the type and the class. */
  readonly bytes: Buffer;
}

export interface Sections {
  readonly answers?: readonly Answer[];
  readonly authorities?: readonly Answer[];
  readonly additionals?: readonly Answer[];
}

interface Response extends Sections {
  readonly id: number;
  readonly flags: number;
  readonly question: RawQuestion | undefined;
  readonly opt: OptAnswer | undefined;
}

export const HEADER_BYTES = 12;
const POINTER_BITS = 0xc000;
const MAX_POINTER_OFFSET = 0x3fff;

/**
 * Some resolvers never repeat a query over TCP, so a truncated response has as many records as fit. Leaving out additional records
 * does not count as truncation (RFC 2181, 9). The OPT record is always included.
 */
export function encodeResponse({ id, flags, question, opt, answers = [], authorities = [], additionals = [] }: Response, maxBytes: number): Buffer {
  const end = opt === undefined ? Buffer.alloc(0) : encodeRecord(opt);
  const body = new Body(question, maxBytes - end.length);
  const [answerCount, authorityCount] = [body.append(answers), body.append(authorities)];
  const isTruncated = answerCount < answers.length || authorityCount < authorities.length;
  const additionalCount = (isTruncated ? 0 : body.append(additionals)) + (opt === undefined ? 0 : 1);
  const counts = [question === undefined ? 0 : 1, answerCount, authorityCount, additionalCount];
  const header = [id, isTruncated ? flags | dns.TRUNCATED_RESPONSE : flags, ...counts].map(uint16);
  return Buffer.concat([...header, ...body.parts, end]);
}

export function uint16(value: number): Buffer {
  return Buffer.of(value >> 8, value & 0xff);
}

/** The question and the records. Lengths and offsets include the header. */
class Body {
  readonly parts: Buffer[] = [];
  readonly #nameOffsets = new Map<string, number>();
  readonly #maxLength: number;
  #length = HEADER_BYTES;

  constructor(question: RawQuestion | undefined, maxLength: number) {
    this.#maxLength = maxLength;
    if (question === undefined) return;
    // Each suffix of the name is a name too, and one of them is the zone.
    for (const { index } of question.name.matchAll(/[^.]+/g)) this.#nameOffsets.set(question.name.slice(index), HEADER_BYTES + index);
    this.#push(question.bytes);
  }

  /** Returns the number of records that fit. */
  append(records: readonly Answer[]): number {
    for (const [count, record] of records.entries()) {
      const bytes = this.#compressed(record);
      if (this.#length + bytes.length > this.#maxLength) return count;
      this.#push(bytes);
      if (record.type === "SRV") this.#rememberLastName(record.data.target);
      else if (record.type === "NS") this.#rememberLastName(record.data);
    }
    return records.length;
  }

  #compressed(record: Answer): Buffer {
    const offset = this.#nameOffsets.get(record.name);
    if (offset === undefined) return encodeRecord(record);
    // The pointer replaces the root name, which takes one byte.
    return Buffer.concat([uint16(POINTER_BITS | offset), encodeRecord({ ...record, name: "." }).subarray(1)]);
  }

  /** The body ends with this name. An encoded name is two bytes longer than its text. */
  #rememberLastName(name: string): void {
    const offset = this.#length - (name.length + 2);
    if (offset <= MAX_POINTER_OFFSET && !this.#nameOffsets.has(name)) this.#nameOffsets.set(name, offset);
  }

  #push(bytes: Buffer): void {
    this.parts.push(bytes);
    this.#length += bytes.length;
  }
}

function encodeRecord(record: Answer): Buffer {
  return dns.encode({ answers: [record] }).subarray(HEADER_BYTES);
}
