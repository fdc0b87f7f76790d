/** Runs one instance of the services framework, for tests to kill. Its argument is the masters. It takes method calls over IPC. */
import { features } from "../../../src/frameworks/services/assembly/features.ts";
import { campaign, OperatorClient } from "../../../src/sdk/index.ts";
import { Services } from "../../../src/frameworks/services/services.ts";

export interface Request {
  readonly id: number;
  readonly method: string;
  readonly args: readonly unknown[];
}

let active: Services | undefined;

async function call({ method, args }: Request): Promise<unknown> {
  if (active === undefined) throw new Error("this instance is not active");
  const target = (method in active ? active : active.queries) as unknown as Record<string, (...values: unknown[]) => unknown>;
  return await target[method]!(...args);
}

process.on("disconnect", () => process.exit());
process.on("message", (request: Request) => {
  call(request).then(
    (result) => process.send!({ id: request.id, result }),
    (error: unknown) => process.send!({ id: request.id, error }),
  );
});

const operator = new OperatorClient({ masters: process.argv[2]! });
const framework = { name: "services", capabilities: ["RESERVATION_REFINEMENT"], labels: { "mesarch.moves_tasks": "true" } } as const;
for await (const term of campaign({ masters: process.argv[2]!, framework, takeoverAfterMs: 20_000 })) {
  try {
    active = await Services.start(term, {
      features,
      log: console,
      findTask: (id) => operator.task(id),
      settings: { startupMs: 500, deregistrationMs: 1_000 },
    });
    await active.done;
  } catch (error) {
    if (!term.signal.aborted) throw error;
  }
  active = undefined;
}
