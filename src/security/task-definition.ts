/** Splits a confidential task into the part that is encrypted and the part that every master can read (13.16). */
import { OWNER_LABEL } from "../core/model/access/task-owner.ts";
import { CopyingReader } from "../wire/counting-reader.ts";
import { encoded } from "../wire/encoded.ts";
import { TaskRecord } from "../wire/gen/mesarch/v1/registry.ts";
import { type CommandInfo, Environment_Variable_Type, type TaskInfo } from "../wire/gen/mesos/v1/mesos.ts";

type Definition = Pick<TaskInfo, "command" | "container" | "healthCheck" | "check" | "data" | "labels" | "discovery">;

const PLACEHOLDER = "(encrypted)";

/** A master that cannot decrypt the task may still deliver it. The empty secret makes the agent refuse it, and give that reason. */
const PLACEHOLDER_COMMAND: CommandInfo = {
  shell: false,
  value: PLACEHOLDER,
  arguments: [],
  uris: [],
  environment: { variables: [{ name: "ENCRYPTED", type: Environment_Variable_Type.SECRET, secret: {} }] },
};

const EMPTY_RECORD: TaskRecord = TaskRecord.decode(new Uint8Array());

/** Includes the status message, because an error can quote the definition. */
export function encodeDefinition({ info, status }: TaskRecord): Uint8Array {
  return encoded(TaskRecord, {
    ...EMPTY_RECORD,
    info: { ...definitionOf(info!), taskId: undefined, agentId: undefined, resources: [], limits: {} },
    status: { taskId: undefined, message: status?.message },
  });
}

/** The user and the owner stay, because they decide which callers may see and stop the task. */
export function withoutDefinition(record: TaskRecord): TaskRecord {
  const { info, status } = record;
  const command = { ...PLACEHOLDER_COMMAND, user: info!.command?.user };
  const labels = { labels: info!.labels?.labels.filter(({ key }) => key === OWNER_LABEL) ?? [] };
  return {
    ...record,
    info: { ...info!, ...definitionOf({ command, labels }) },
    status: status?.message ? { ...status, message: PLACEHOLDER } : status,
  };
}

/** A master that could not decrypt the task may have stored a newer status. Its message stays. */
export function withDefinition(record: TaskRecord, bytes: Uint8Array): TaskRecord {
  const { info, status } = TaskRecord.decode(new CopyingReader(bytes));
  return {
    ...record,
    info: { ...record.info!, ...definitionOf(info!) },
    status: record.status?.message === PLACEHOLDER ? { ...record.status, message: status?.message } : record.status,
  };
}

/** The result has every field, so it replaces a whole definition when it is spread. */
function definitionOf({ command, container, healthCheck, check, data, labels, discovery }: Definition): Definition {
  return { command, container, healthCheck, check, data, labels, discovery };
}
