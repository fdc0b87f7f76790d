/** Colours for people, never the only sign of anything. */
import { styleText } from "node:util";
import type { ClientConfig } from "../config/client-options.ts";
import { isBlank, switchOf } from "../config/declare.ts";
import type { Io } from "../io.ts";

type Style = "bold" | "dim" | "green" | "red" | "yellow";

export type Colors = Readonly<Record<Style, (text: string) => string>>;

/** `auto`: on a terminal, unless NO_COLOR is set or TERM is dumb; FORCE_COLOR counts as a terminal, or, as 0, as none. Empty variables are no wish. */
export function colors(mode: ClientConfig["color"], io: Io): Colors {
  const { NO_COLOR, FORCE_COLOR, TERM } = io.env;
  const wanted = isBlank(FORCE_COLOR) ? io.stdout.isTTY === true && TERM !== "dumb" : switchOf(FORCE_COLOR!) !== false;
  const isEnabled = mode === "always" || (mode === "auto" && wanted && isBlank(NO_COLOR));
  const paint = (style: Style) => (text: string) => (isEnabled ? styleText(style, text, { validateStream: false }) : text);
  return { bold: paint("bold"), dim: paint("dim"), green: paint("green"), red: paint("red"), yellow: paint("yellow") };
}
