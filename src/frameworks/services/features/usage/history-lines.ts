/** The form in which histories are saved and copied: one line for each service, with a CRC-32 and JSON. A damaged line loses one history. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { History, INTERVALS, type Rollout, SERIES, STEPS_MS } from "./history.ts";

interface Line {
  readonly id: string;
  readonly key: string;
  readonly from: number;
  readonly stepMs: number;
  /** 32-bit floats in base64, in the byte order of the host. */
  readonly values: string;
  readonly rollouts: readonly Rollout[];
}

export interface MergeOptions {
  readonly now: number;
  /** The lines are from the active instance, and replace what differs. */
  readonly isNewer: boolean;
}

/** The event loop gets a turn after each part. */
const PART_CHARACTERS = 64 * 1024;
const MAX_LINE_CHARACTERS = 64 * 1024;
const INTERVAL_BYTES = SERIES.length * Float32Array.BYTES_PER_ELEMENT;

/** Yields the lines of all histories, with their parts between two times. */
export async function* writeHistories(histories: ReadonlyMap<string, History>, since: number, now: number): AsyncGenerator<string> {
  let part = "";
  for (const [id, history] of histories) {
    const { from, stepMs, values } = history.between(since, now);
    const encoded = Buffer.from(values.buffer, values.byteOffset, values.byteLength).toString("base64");
    const line: Line = { id, key: history.key, from, stepMs, values: encoded, rollouts: history.rollouts.filter(([at]) => at >= since) };
    const text = JSON.stringify(line);
    part += `${crc32(text)} ${text}\n`;
    if (part.length < PART_CHARACTERS) continue;
    yield part;
    part = "";
    await nextTurn();
  }
  yield part;
}

/** Returns the ids that the lines have, and the number of damaged lines. */
export async function mergeHistories(
  histories: Map<string, History>,
  chunks: AsyncIterable<Uint8Array>,
  options: MergeOptions,
): Promise<{ readonly ids: ReadonlySet<string>; readonly damaged: number }> {
  const decoder = new TextDecoder();
  const ids = new Set<string>();
  let damaged = 0;
  let rest = "";
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += PART_CHARACTERS) {
      const texts = (rest + decoder.decode(chunk.subarray(at, at + PART_CHARACTERS), { stream: true })).split("\n");
      rest = texts.pop()!.slice(0, MAX_LINE_CHARACTERS);
      for (const line of texts.map(parseLine)) {
        if (line === undefined) damaged += 1;
        else ids.add(mergeLine(histories, line, options));
      }
      await nextTurn();
    }
  }
  return { ids, damaged: damaged + (rest === "" ? 0 : 1) };
}

function parseLine(text: string): Line | undefined {
  const json = text.slice(text.indexOf(" ") + 1);
  if (!text.startsWith(`${crc32(json)} {`)) return undefined;
  const line = JSON.parse(json) as Line;
  const count = Buffer.byteLength(line.values, "base64") / INTERVAL_BYTES;
  return STEPS_MS.includes(line.stepMs) && line.from % line.stepMs === 0 && Number.isInteger(count) && count <= INTERVALS ? line : undefined;
}

/** Returns the line's id. */
function mergeLine(histories: Map<string, History>, { id, key, from, stepMs, values, rollouts }: Line, { now, isNewer }: MergeOptions): string {
  const known = histories.get(id);
  if (known !== undefined && known.key !== key && !isNewer) return id;
  const history = known?.key === key ? known : new History(key, from);
  // The copy is aligned for floats.
  const bytes = new Uint8Array(Buffer.from(values, "base64"));
  history.merge({ from, stepMs, values: new Float32Array(bytes.buffer) }, now, { isNewer });
  history.addRollouts(rollouts);
  histories.set(id, history);
  return id;
}
