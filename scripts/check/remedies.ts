/** Some commands act on the host on which they are typed. The advice of `status` and `doctor` must name that host. */
import type { Finding } from "./tidy.ts";

/** The sources of the list of problems, and of the findings of `doctor`. */
const ADVICE = /^src\/(cli\/diagnostics\/|core\/model\/problems\/|core\/views\/overview\.ts|frameworks\/services\/.*(problems|views|notices)\.ts)/;
const LOCAL_COMMAND = /mesarch (host [a-z-]+|snapshot (schedule|restore))|sysctl -w|systemctl [a-z]+/;
const PLACE = /\b[Oo]n (\$\{|[^.,]*\bhosts?\b)|\bthere\b/;

/** A line with such a command must name a place. The field `commands` of a problem has `runOn` for that. */
export function commandsWithoutHost(file: string, text: string): Finding[] {
  if (!ADVICE.test(file)) return [];
  return text.split("\n").flatMap((line, index) => {
    const command = /^\s*(\/?\*|\/\/)/.test(line) ? undefined : LOCAL_COMMAND.exec(line)?.[0];
    return command === undefined || PLACE.test(line) ? [] : [`${index + 1}: say on which host to run ${command}, as in "on a master's host"`];
  });
}
