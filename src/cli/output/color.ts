/** Colours for people, never the only sign of anything. */
import pc from "picocolors";
import type { ClientConfig } from "../config/client-options.ts";
import { isBlank, switchOf } from "../config/declare.ts";
import type { Io } from "../io.ts";

export type Colors = ReturnType<typeof pc.createColors>;

/** `auto`: on a terminal, unless NO_COLOR is set or TERM is dumb; FORCE_COLOR counts as a terminal, or, as 0, as none. Empty variables are no wish. */
export function colors(mode: ClientConfig["color"], io: Io): Colors {
  const { NO_COLOR, FORCE_COLOR, TERM } = io.env;
  const wanted = isBlank(FORCE_COLOR) ? io.stdout.isTTY === true && TERM !== "dumb" : switchOf(FORCE_COLOR!) !== false;
  return pc.createColors(mode === "always" || (mode === "auto" && wanted && isBlank(NO_COLOR)));
}
