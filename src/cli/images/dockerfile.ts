/** Finds the images that a Dockerfile uses. */

export interface DockerfileImage {
  readonly name: string;
  /** The name before its variables are replaced. */
  readonly written: string;
  /** An additional context of this name would replace the image, and nothing else. */
  readonly isReplaceable: boolean;
}

const FROM = /^FROM\s+(?:--\S+\s+)*(\S+)(?:\s+AS\s+(\S+))?$/i;
const OTHER_SOURCE = /(?<=\s)--(?:from=|mount=(?:\S*,)?from=)([^\s,]+)/g;
const VARIABLE = /\$(?:(\w+)|\{(\w+)(?::?([-+?])([^}]{0,512}))?\})/g;
/** No image has such a long name. Each `ARG` could double the length of a value. */
const MAX_WORD_LENGTH = 1_024;
/** These frontends of BuildKit refuse additional contexts. */
const OLD_SYNTAX = /^#\s*syntax\s*=.*:(?:1\.[0-3]\b|experimental)/im;

/** Returns those of `FROM`, `COPY --from` and `RUN --mount`, in all stages. `args` are the build's arguments. */
export function imagesInDockerfile(text: string, args: ReadonlyMap<string, string>): DockerfileImage[] {
  const variables = new Map<string, string>();
  const expand = (word: string): string =>
    word
      .slice(0, MAX_WORD_LENGTH)
      .replaceAll(/["']/g, "")
      .replaceAll(VARIABLE, (_all, plain?: string, braced?: string, operator?: string, other: string = "") => {
        const value = variables.get(plain ?? braced!) ?? "";
        return operator === "+" ? value && other : value || (operator === "-" ? other : "");
      })
      .slice(0, MAX_WORD_LENGTH);
  const stages = new Set<string>();
  const names = new Map<string, string>();
  const use = (written: string): void => void (stages.has(expand(written).toLowerCase()) || names.set(written, expand(written)));
  for (const line of instructionsOf(text)) {
    const [, base, stage] = FROM.exec(line) ?? [];
    if (base !== undefined) use(base);
    if (stage !== undefined) stages.add(stage.toLowerCase());
    if (/^(?:COPY|RUN)\s/i.test(line)) for (const [, source] of line.matchAll(OTHER_SOURCE)) use(source!);
    // Only the arguments before the first stage apply to FROM.
    if (names.size > 0 || !/^ARG\s/i.test(line)) continue;
    for (const [, name, value = ""] of line.matchAll(/\s(\w+)(?:=(\S*))?/g)) variables.set(name!, args.get(name!) ?? expand(value));
  }
  const allowsContexts = !OLD_SYNTAX.test(text);
  return Array.from(names, ([written, name]) => ({ name, written, isReplaceable: allowsContexts && !stages.has(name.replace(/:latest$/, "")) }));
}

function instructionsOf(text: string): string[] {
  const lines = text.split("\n").map((line) => line.trim());
  return lines
    .filter((line) => line !== "" && !line.startsWith("#"))
    .join("\n")
    .replaceAll("\\\n", " ")
    .split("\n");
}
