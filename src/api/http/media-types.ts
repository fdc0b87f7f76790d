/** Content negotiation, with the same rules as in Mesos (Mesos 1.3). */
import { HttpError } from "./http-error.ts";

export const JSON_TYPE = "application/json";
export const PROTOBUF_TYPE = "application/x-protobuf";
export const RECORDS_TYPE = "application/recordio";

const EITHER = `${JSON_TYPE} or ${PROTOBUF_TYPE}`;

export type MessageFormat = typeof JSON_TYPE | typeof PROTOBUF_TYPE;

/** Returns the format of a body from its `Content-Type`. Throws if it is neither JSON nor protobuf. */
export function bodyFormat(contentType: string | undefined): MessageFormat {
  if (contentType === undefined) throw new HttpError(400, `The request has no Content-Type: use ${EITHER}`);
  const type = contentType.split(";")[0]!.trim().toLowerCase();
  if (type === JSON_TYPE || type === PROTOBUF_TYPE) return type;
  throw new HttpError(415, `This Content-Type is not supported: use ${EITHER}`);
}

/** Chooses the response format from `Accept`, and prefers JSON. Throws if neither format is acceptable. */
export function acceptedFormat(accept: string | undefined): MessageFormat {
  const ranges = rangesOf(accept ?? "*/*");
  const form = ([JSON_TYPE, PROTOBUF_TYPE] as const).find((type) => allows(ranges, type));
  if (form === undefined) throw new HttpError(406, `'Accept' must allow ${EITHER}`);
  return form;
}

/** A message format, and whether the body is a RecordIO stream. A stream names its message format in a separate header. */
export interface StreamFormat {
  readonly form: MessageFormat;
  readonly isStream: boolean;
}

/** Returns the format of a request body. For a RecordIO stream it comes from `Message-Content-Type` (Mesos 13.1). */
export function requestStreamFormat(contentType: string | undefined, messageType: string | undefined): StreamFormat {
  if (contentType?.trim().toLowerCase() !== RECORDS_TYPE) {
    const form = bodyFormat(contentType);
    if (messageType === undefined) return { form, isStream: false };
    throw new HttpError(415, `'Message-Content-Type' is for bodies of type ${RECORDS_TYPE}`);
  }
  if (messageType === undefined) throw new HttpError(400, `The request has no Message-Content-Type: use ${EITHER}`);
  return { form: bodyFormat(messageType), isStream: true };
}

/** Chooses the format of a response. For a RecordIO stream it comes from `Message-Accept`. */
export function responseStreamFormat(accept: string | undefined, messageAccept: string | undefined): StreamFormat {
  const ranges = rangesOf(accept ?? "*/*");
  const isStream = !allows(ranges, JSON_TYPE) && !allows(ranges, PROTOBUF_TYPE) && allows(ranges, RECORDS_TYPE);
  if (isStream) return { form: acceptedFormat(messageAccept), isStream };
  if (messageAccept !== undefined) throw new HttpError(406, `'Message-Accept' is valid only if 'Accept' selects ${RECORDS_TYPE}`);
  return { form: acceptedFormat(accept), isStream };
}

interface Range {
  readonly type: string;
  /** False if the range has `q=0`. */
  readonly isWanted: boolean;
}

function rangesOf(accept: string): Range[] {
  return accept.split(",").map((text) => {
    const [type = "", ...parameters] = text
      .toLowerCase()
      .split(";")
      .map((part) => part.trim());
    const weight = parameters.find((parameter) => parameter.startsWith("q="));
    return { type, isWanted: weight === undefined || Number(weight.slice(2)) > 0 };
  });
}

/** The most specific range decides. */
function allows(ranges: readonly Range[], type: string): boolean {
  for (const candidate of [type, "application/*", "*/*"]) {
    const range = ranges.find((each) => each.type === candidate);
    if (range !== undefined) return range.isWanted;
  }
  return false;
}
