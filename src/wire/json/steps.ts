/** An incremental version of `decode.ts` that yields every few milliseconds. It is slower, so it is used only for long inputs. */
import { complete, digitsOf, type FieldReader, requireKnown, mapKey, type Message, newMap, shapeOf } from "./decode.ts";
import { within } from "./error.ts";
import type { JsonInput } from "./input.ts";
import { isMessage } from "./schema.ts";

type Steps<T> = Generator<void, T>;

export function* messageSteps(type: string, input: JsonInput): Steps<Message> {
  const { names, always } = shapeOf(type);
  const message: Message = {};
  if (input.openObject()) {
    do {
      if (input.endsStep()) yield;
      const field = input.name(names);
      if (field === undefined) yield* skipSteps(input);
      else yield* fieldSteps(message, field, input);
    } while (input.moreOfObject());
  }
  return complete(message, always);
}

function* fieldSteps(message: Message, field: FieldReader, input: JsonInput): Steps<void> {
  const { name, key, label } = field;
  try {
    if (input.null()) message[key] = undefined;
    else if (label === "repeated") yield* elementSteps((message[key] = []), field, input);
    else if (label === "map") yield* entrySteps((message[key] = newMap()), field, input);
    else message[key] = requireKnown(yield* valueSteps(field, input), label);
  } catch (error) {
    throw within(error, name);
  }
}

function* valueSteps({ type, read }: FieldReader, input: JsonInput): Steps<unknown> {
  if (isMessage(type)) return yield* messageSteps(type, input);
  const long = type === "bytes" ? input.longText() : undefined;
  return long === undefined ? read(input) : yield* bytesSteps(long);
}

/** Decodes a `bytes` value that can be as large as a whole message, such as a task's result or a framework message. */
function* bytesSteps({ length, parts }: NonNullable<ReturnType<JsonInput["longText"]>>): Steps<Uint8Array> {
  const bytes = new Uint8Array(Math.ceil((length * 3) / 4));
  let at = 0;
  let left = "";
  for (const part of parts) {
    const { digits, isLast } = digitsOf(part);
    left += digits;
    // Base64 decodes in groups of four digits.
    const whole = left.slice(0, isLast ? left.length : left.length - (left.length % 4));
    at += Buffer.from(bytes.buffer, at).write(whole, "base64");
    left = left.slice(whole.length);
    if (isLast) break;
    yield;
  }
  at += Buffer.from(bytes.buffer, at).write(left, "base64");
  return bytes.subarray(0, at);
}

function* elementSteps(elements: unknown[], field: FieldReader, input: JsonInput): Steps<void> {
  if (!input.isList()) {
    const element = yield* valueSteps(field, input);
    if (element !== undefined) elements.push(element);
    return;
  }
  if (!input.open()) return;
  let index = 0;
  try {
    do {
      if (input.endsStep()) yield;
      if (!input.null()) yield* elementSteps(elements, field, input);
      index += 1;
    } while (input.moreOfList());
  } catch (error) {
    throw within(error, index);
  }
}

function* entrySteps(map: Message, field: FieldReader, input: JsonInput): Steps<void> {
  if (!input.openObject()) return;
  let count = 0;
  do {
    if (input.endsStep()) yield;
    const key = mapKey(input, (count += 1));
    try {
      if (!input.null()) map[key] = yield* valueSteps(field, input);
    } catch (error) {
      throw within(error, key);
    }
  } while (input.moreOfObject());
}

function* skipSteps(input: JsonInput): Steps<void> {
  if (input.endsStep()) yield;
  if (input.isObject()) {
    if (input.open())
      do (input.key(), yield* skipSteps(input));
      while (input.moreOfObject());
  } else if (input.isList()) {
    if (input.open())
      do yield* skipSteps(input);
      while (input.moreOfList());
  } else input.skip();
}
