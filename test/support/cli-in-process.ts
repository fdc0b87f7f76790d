/** Runs a `mesarch` command inside the test's process, at a tenth of the CPU time of a child process. */
import { Readable } from "node:stream";
import { runCli } from "../../src/cli/program.ts";
import { memoryIo } from "./fakes/memory-io.ts";
import { processEnv } from "./clusters/mesarch-process.ts";

/** The exit code and output of a command. */
export interface CliResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export function runCliInProcess(masters: readonly string[], ...args: readonly string[]): Promise<CliResult> {
  return runCliWithEnv({ MESARCH_MASTERS: masters.join(",") }, ...args);
}

/** Runs it as on a terminal, where `answer` is typed after a question. */
export async function runCliOnTerminal(masters: readonly string[], answer: string, ...args: readonly string[]): Promise<CliResult> {
  const io = memoryIo({ ...processEnv, MESARCH_MASTERS: masters.join(",") });
  const stdin = { ...io.stdin, isTTY: true, read: () => Readable.from([Buffer.from(answer)]) };
  const code = await runCli(args, { ...io, stdin, stderr: { ...io.stderr, isTTY: true } });
  return { code, out: io.out(), err: io.err() };
}

export async function runCliWithEnv(env: Readonly<Record<string, string>>, ...args: readonly string[]): Promise<CliResult> {
  const io = memoryIo({ ...processEnv, ...env });
  const code = await runCli(args, io);
  return { code, out: io.out(), err: io.err() };
}
