/** Compares the observations of the two engines. */
import { CORRECTIONS } from "./corrections.ts";
import type { Observation } from "./observe.ts";

const ABSENT = "(absent)";

/** Returns a line for each difference: `PHASE PROJECT/SERVICE FACT: DOCKER'S VALUE => MESARCH'S VALUE`. */
export function compare(phase: string, project: string, podman: Observation, mesarch: Observation): string[] {
  return [...new Set([...podman.keys(), ...mesarch.keys()])].sort().flatMap((service) => {
    const [theirs, ours] = [podman.get(service), mesarch.get(service)];
    const names = theirs && ours ? [...new Set([...theirs.keys(), ...ours.keys()])] : ["instances"];
    return names.sort().flatMap((name) => {
      const fact = `${project}/${service} ${name}`;
      const [expected, actual] = [underDocker(fact, theirs?.get(name)), ours?.get(name)];
      return expected === actual ? [] : [`${phase} ${fact}: ${expected ?? ABSENT} => ${actual ?? ABSENT}`];
    });
  });
}

function underDocker(fact: string, podman: string | undefined): string | undefined {
  const correction = CORRECTIONS.find((each) => each.fact.test(fact));
  if (correction === undefined) return podman;
  return typeof correction.docker === "function" ? correction.docker(podman) : correction.docker;
}
