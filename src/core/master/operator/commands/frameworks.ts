/** Commands that end a framework or one of its tasks. */
import { Call_Type as CallType } from "../../../../wire/gen/mesos/v1/master/master.ts";
import { ownerOfTask } from "../../../model/access/task-owner.ts";
import { findKey, findTask, type Found, searchTask } from "../../../registry/lookup.ts";
import { mayRun } from "../../../registry/task-view.ts";
import { notFound } from "../../../views/queries.ts";
import { frameworkTarget } from "../../../views/view-filter.ts";
import * as lifetime from "../../frameworks/lifetime.ts";
import * as kill from "../../tasks/kill.ts";
import { badRequest, type CommandEntry, done, refuse, type RequestOf, unknownId } from "../command.ts";

const NO_FRAMEWORK = badRequest("No framework found with specified ID");

export const teardownFramework: CommandEntry<"teardownFramework"> = {
  fromGrpc: ({ frameworkId }, tables) => ({ frameworkId: findKey(tables.frameworks, frameworkId) ?? frameworkId }),
  fromMesos: { [CallType.TEARDOWN]: (call) => ({ frameworkId: call.teardown?.frameworkId?.value ?? "" }) },
  permissions: ({ frameworkId }, tables) => [["teardownFramework", frameworkTarget(tables, frameworkId)]],
  run(state, tx, { frameworkId }) {
    const row = state.tables.frameworks.get(frameworkId);
    if (row?.standing === undefined) return unknownId("framework", frameworkId, NO_FRAMEWORK);
    if (row.standing.$case === "removedAt") return done(`framework ${frameworkId} had already been removed`, NO_FRAMEWORK);
    const stream = state.subscriptions.byFramework.get(frameworkId);
    lifetime.remove(state, tx, frameworkId);
    if (stream !== undefined) tx.send({ kind: "closeScheduler", subscription: stream.id });
    return done(`framework ${frameworkId} is removed; its tasks are being killed`);
  },
};

export interface KillArgs extends RequestOf<"killTask"> {
  /** The result of the search, if it found no task or several. Otherwise the search replaces `id` with the launch id. */
  readonly unmatched?: Exclude<Found, { kind: "found" }>;
}

export const killTask: CommandEntry<"killTask", KillArgs> = {
  fromGrpc: (request) => request,
  *resolve(args, tables) {
    const found = yield* searchTask(tables, args.id, () => true);
    return found.kind === "found" ? { ...args, id: found.record.launchId } : { ...args, unmatched: found };
  },
  permissions({ id, unmatched }, tables) {
    const found = unmatched ?? findTask(tables, id);
    return [
      [
        "killTask",
        found.kind === "found" ? { ...frameworkTarget(tables, found.record.frameworkId), onBehalfOf: ownerOfTask(found.record.info) } : {},
      ],
    ];
  },
  run(state, tx, { id, graceMs, unmatched }, { traceparent }) {
    const found = unmatched ?? findTask(state.tables, id);
    if (found.kind !== "found") return notFound(found, id);
    const { record } = found;
    const name = `task ${record.info?.taskId?.value ?? record.launchId}`;
    if (found.finished || !mayRun(record)) return refuse("refused", `${name} has already ended`);
    kill.mark(state, tx, record, graceMs, traceparent);
    return done(`${name} is being killed`);
  },
};
