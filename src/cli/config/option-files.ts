/** Options whose value may be given as a file, as in Mesos: `--resources file:///etc/resources.json`. */
import { cleanText } from "../../util/base/clean-text.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { valueLines } from "../../util/base/value-lines.ts";
import { readBounded } from "../../util/files/read-bounded.ts";
import { givenValue, type Sources } from "./compile.ts";
import { type Declarations, fromHome, type Option, type Read } from "./declare.ts";
import { decodeText, isStructured, NO_VALUE, parseJson } from "./file.ts";

/** A file URL, or a path that cannot be mistaken for `name:value`. */
const FILE = /^(?:file:\/\/|(?:~|\.{1,2})?\/[^:]*$)/;

/** Reads and checks the files that such options name. The result is `fromFiles` of `Sources`. */
export async function readOptionFiles(declarations: Declarations, sources: Sources): Promise<Record<string, Read<unknown>>> {
  const results: Record<string, Read<unknown>> = {};
  for (const [key, option] of Object.entries(declarations)) {
    const raw = option.acceptsFile ? givenValue(key, sources) : undefined;
    if (typeof raw !== "string" || !FILE.test(cleanText(raw))) continue;
    const path = fromHome(cleanText(raw).replace(/^file:\/\//, ""));
    results[key] = path.ok ? await readOptionFile(option, path.value) : { problem: path.error };
  }
  return results;
}

async function readOptionFile(option: Option<unknown>, path: string): Promise<Read<unknown>> {
  let text: string;
  try {
    text = await decodeText(await readBounded(path));
  } catch (error) {
    return { problem: `${path} cannot be read: ${fileTrouble(error)}` };
  }
  const read = await readContent(option, text, path);
  return "problem" in read ? { problem: `${path}: ${read.problem}` } : read;
}

/** The content is JSON, YAML or TOML, or the text of the flag, in which a line break stands for a semicolon. */
async function readContent(option: Option<unknown>, text: string, path: string): Promise<Read<unknown>> {
  if (isStructured(text, path)) {
    const parsed = await parseJson(text, path);
    return parsed.ok ? option.read(parsed.value) : { problem: parsed.error };
  }
  const lines = valueLines(text).map((line) => line.text.replace(/;$/, ""));
  return lines.length === 0 ? { problem: NO_VALUE } : option.read(lines.join(";"));
}
