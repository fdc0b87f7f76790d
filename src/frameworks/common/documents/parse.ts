/** Reads a JSON or YAML file in any encoding that editors and shells write. */
import { decodeTextFile } from "../../../util/text/decode-text-file.ts";
import { runToEnd, type Steps } from "../steps.ts";
import { DocumentError, documentLimits, type DocumentNode } from "./document.ts";
import { parseJson } from "./parse-json.ts";
import { parseYaml } from "./parse-yaml.ts";

/** A key without quotes, a comment, or an anchor. A missing or unquoted value is more likely a mistake in JSON. */
const YAML_SYNTAX = /^(?:[A-Za-z_][\w.-]*\s*:|[#&])/;

/**
 * The content decides the format: a document that begins with a bracket or a JavaScript comment is JSON, unless its first deviation from
 * JSON shows YAML's flow style. Throws `DocumentError`.
 */
export function parseDocument(content: string | Uint8Array, yamlTags?: readonly string[]): DocumentNode {
  return runToEnd(parseDocumentInSteps(content, yamlTags));
}

export function* parseDocumentInSteps(content: string | Uint8Array, yamlTags?: readonly string[]): Steps<DocumentNode> {
  checkSize(content.length, documentLimits.jsonBytes, "Split it into smaller documents.");
  const text = decode(content).replace(/\r\n?/g, "\n");
  yield;
  if (text.trimStart().startsWith("```")) {
    throw new DocumentError({
      field: "",
      position: undefined,
      message: "the document is inside a Markdown code block",
      remedy: "Remove the lines with ```.",
    });
  }
  const json = /^(?:[{[]|\/[/*])/.test(text.trimStart()) ? yield* parseJsonUnlessYaml(text) : undefined;
  if (json !== undefined) return json;
  checkSize(text.length, documentLimits.yamlBytes, "Split it into smaller documents, or write it as JSON, which may be larger.");
  return yield* parseYaml(text, yamlTags);
}

function* parseJsonUnlessYaml(text: string): Steps<DocumentNode | undefined> {
  try {
    return yield* parseJson(text);
  } catch (error) {
    const position = error instanceof DocumentError ? error.problem.position : undefined;
    const rest =
      position &&
      text
        .split("\n", position.line)
        .at(-1)!
        .slice(position.column - 1);
    if (rest !== undefined && text.length <= documentLimits.yamlBytes && YAML_SYNTAX.test(rest)) return undefined;
    throw error;
  }
}

function checkSize(size: number, limit: number, remedy: string): void {
  if (size > limit) throw new DocumentError({ field: "", position: undefined, message: `the document is larger than ${limit / 1024} KiB`, remedy });
}

function decode(content: string | Uint8Array): string {
  try {
    return typeof content === "string" ? content : decodeTextFile(content);
  } catch (error) {
    throw new DocumentError({ field: "", position: undefined, message: (error as Error).message, remedy: "Save the file as UTF-8." });
  }
}
