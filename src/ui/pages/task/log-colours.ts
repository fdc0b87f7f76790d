/** Reads the colours of a log. They map to a fixed palette that is legible in both themes, so a task cannot hide text or style the page. */

export interface Span {
  readonly text: string;
  /** Classes of task.css. Empty for plain text. */
  readonly classes: string;
}

interface Style {
  colour?: string | undefined;
  isBold?: boolean;
}

/** Colours, cursor movements and erasures, in the notation of `visibleText`. */
const SEQUENCE = /\^\[\[([\d;:?]{0,64})([A-Za-z])/g;
/** By their bits for red (1), green (2) and blue (4). White is the colour of plain text. */
const COLOURS = ["grey", "red", "green", "yellow", "blue", "magenta", "cyan", undefined];
/** Output beyond this many spans is shown without colours. */
export const MAX_SPANS = 1_000;

export function spansOf(text: string): Span[] {
  const spans: Span[] = [];
  let [style, at] = [{} as Style, 0];
  const add = (part: string): void => {
    const names = [style.colour, style.isBold === true && "bold"].filter(Boolean);
    if (part !== "") spans.push({ text: part, classes: names.map((name) => `log-${name}`).join(" ") });
  };
  for (const match of text.matchAll(SEQUENCE)) {
    add(text.slice(at, match.index));
    at = match.index + match[0].length;
    if (spans.length >= MAX_SPANS) return [...spans, { text: text.slice(at).replace(SEQUENCE, ""), classes: "" }];
    if (match[2] === "m") style = restyled(style, match[1]!);
  }
  add(text.slice(at));
  return spans;
}

function restyled(before: Style, parameters: string): Style {
  let style = { ...before };
  const codes = parameters.replaceAll("::", ":").split(/[;:]/).map(Number);
  while (codes.length > 0) {
    const code = codes.shift()!;
    if (code === 0) style = {};
    else if (code === 1 || code === 22) style.isBold = code === 1;
    else if (code === 38) style.colour = takeExtendedColour(codes);
    else if (code === 48 || code === 58) takeExtendedColour(codes);
    else if ((code >= 30 && code <= 39) || (code >= 90 && code <= 97)) style.colour = COLOURS[code % 10];
  }
  return style;
}

/** Removes `2;R;G;B` or `5;N` from the codes. N selects one of 16 basic colours, of a cube of 6 by 6 by 6, or of 24 greys. */
function takeExtendedColour(codes: number[]): string | undefined {
  if (codes.shift() === 2) return nearestColour(codes.splice(0, 3));
  const number = codes.shift() ?? 0;
  if (number < 16) return COLOURS[number % 8];
  return number >= 232 ? "grey" : nearestColour([36, 6, 1].map((weight) => Math.floor((number - 16) / weight) % 6));
}

function nearestColour(channels: readonly number[]): string | undefined {
  const middle = (Math.min(...channels) + Math.max(...channels)) / 2;
  return COLOURS[channels.reduce((bits, value, position) => bits + (value >= middle ? 2 ** position : 0), 0)];
}
