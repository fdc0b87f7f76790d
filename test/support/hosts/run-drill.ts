/** Runs `mesarch drill run` on an isolated host, with a fault that only the test's process can cause. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../time/eventually.ts";

/** `actions` has `fault` and `repair`. Each command of the drill creates a file, and waits until the test has acted and removed it. */
export async function runDrill(host, commandLine, actions, rounds = 1) {
  const commands = Object.keys(actions).map((name) => `--${name} 'touch ${name}; while [ -e ${name} ]; do sleep 0.2; done'`);
  const running = host.run(`${commandLine} --rounds ${rounds} ${commands.join(" ")}`);
  let hasEnded = false;
  void running.then(() => (hasEnded = true));
  for (const [name, act] of Array.from({ length: rounds }, () => Object.entries(actions)).flat()) {
    const file = join(host.disk, "root", name);
    await eventually(`the ${name} command`, () => hasEnded || existsSync(file));
    if (hasEnded) break;
    await act();
    rmSync(file);
  }
  return running;
}
