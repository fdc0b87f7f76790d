/** Checks that only the files which layers.ts names can destroy a volume of a service. */
import { destructionMonopolies } from "./layers.ts";
import type { Finding } from "./tidy.ts";

const SERVICES = "src/frameworks/services/";

export function uncheckedDestructions(file: string, text: string): Finding[] {
  if (!file.startsWith(SERVICES)) return [];
  const forbidden = destructionMonopolies.filter((monopoly) => file !== SERVICES + monopoly.file);
  return text.split("\n").flatMap((line, index) => {
    const broken = forbidden.filter(({ code }) => code.test(line));
    return broken.map((monopoly) => `${index + 1}: only ${monopoly.file} may do this; name a reason of volumes/destruction.ts instead`);
  });
}
