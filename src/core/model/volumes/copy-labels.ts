/** Reads the instruction of a task and the report of a status (section 21). Both are foreign input, so everything is checked and bounded. */
import { accept, type Checked, refuse } from "../checked.ts";
import { COPY_LABEL, type CopyInstruction, type CopyReport, type SnapshotId } from "./copy-tasks.ts";
import { parseHostPort } from "../network/host-port.ts";
import { idError } from "../ids.ts";
import { jsonLabelOf } from "../images/image-facts.ts";
import { MAX_IMAGE_PEERS } from "../images/image-pins.ts";
import { type Labelled, labelOf } from "../labels.ts";

export const COPY_LIMITS = {
  labelLength: 64 * 1024,
  hourly: 168,
  daily: 366,
  /** In one list of a report or a request. */
  snapshots: 600,
  /** For `everySeconds` and `leaseSeconds`. */
  seconds: 7 * 86_400,
  /** In the inventory of one agent. */
  listedVolumes: 2_000,
  paths: 64,
  images: 16,
  referenceLength: 1_024,
  messageLength: 1_000,
  nameLength: 1_024,
} as const;

/** Returns the path of the first invalid field, which is empty for the value itself, or undefined if the value is valid. */
type Check = (value: unknown) => string | undefined;

const when =
  (isValid: (value: unknown) => boolean): Check =>
  (value) =>
    isValid(value) ? undefined : "";
const text = (isValid: (value: string) => boolean): Check => when((value) => typeof value === "string" && isValid(value));
const oneOf = (...values: readonly unknown[]): Check => when((value) => values.includes(value));
const integer = (max: number): Check => when((value) => Number.isSafeInteger(value) && Number(value) >= 0 && Number(value) <= max);
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined ? undefined : check(value);
const listOf = (check: Check, max: number): Check =>
  when((value) => Array.isArray(value) && value.length <= max && value.every((each) => check(each) === undefined));

/** Other fields are allowed, because a later release may add some. */
function fields(checks: Readonly<Record<string, Check>>): Check {
  return (value) => {
    if (typeof value !== "object" || value === null) return "";
    for (const [name, check] of Object.entries(checks)) {
      const path = check((value as Record<string, unknown>)[name]);
      if (path !== undefined) return `.${name}${path}`;
    }
    return undefined;
  };
}

const count = integer(Number.MAX_SAFE_INTEGER);
const seconds = when((value) => typeof value === "number" && value >= 0.1 && value <= COPY_LIMITS.seconds);
const id = text((value) => idError(value) === undefined);
const address = text((value) => parseHostPort(value) !== undefined);
const snapshot = when(isSnapshotId);
const snapshots = listOf(snapshot, COPY_LIMITS.snapshots);
const keep = fields({ hourly: integer(COPY_LIMITS.hourly), daily: integer(COPY_LIMITS.daily) });
const setAddress = { agentId: id, address, volumeId: id };
const source = fields(setAddress);
const state = fields({ lineage: id, generation: count, role: oneOf("writer", "copy", "sealed") });
const flag = oneOf(true, false);
const message = text((value) => value.length <= COPY_LIMITS.messageLength);
const shortText = text((value) => value.length <= 1024);
const setName = text((value) => value.length <= COPY_LIMITS.nameLength);
const image = fields({
  reference: text((value) => value.length <= COPY_LIMITS.referenceLength),
  isCached: flag,
  pin: optional(fields({ isFromTag: flag, peers: listOf(shortText, MAX_IMAGE_PEERS) })),
  credentials: optional(integer(COPY_LIMITS.images)),
  mayLackAccess: optional(flag),
});

const ACTIONS: Readonly<Record<CopyInstruction["action"], Check>> = {
  write: fields({
    from: optional(when((value) => value === "latest" || isSnapshotId(value))),
    seed: optional(fields({ source, lineage: id, snapshot })),
    leaseSeconds: optional(seconds),
    keep,
    dissolve: optional(oneOf(true, false)),
    grows: optional(oneOf(true, false)),
  }),
  follow: fields({
    source,
    everySeconds: seconds,
    keep,
    leaseSerial: optional(count),
    isPaused: optional(flag),
    images: optional(listOf(image, COPY_LIMITS.images)),
  }),
  handover: fields({ source }),
  seal: fields({}),
  read: fields({
    volumeId: id,
    reservedFor: optional(shortText),
    paths: listOf(
      text((path) => path !== "" && path.length <= 1024 && !path.includes("\0")),
      COPY_LIMITS.paths,
    ),
  }),
};

const INSTRUCTION = fields({
  action: oneOf(...Object.keys(ACTIONS)),
  lineage: id,
  generation: count,
  name: optional(setName),
  reached: optional(snapshot),
  rolledBackIn: optional(count),
});

const problem = fields({
  code: oneOf("unsupported", "outdated", "expired", "unreachable", "full", "failed"),
  message,
  isRolledBack: optional(flag),
});

const waitCause = oneOf("project", "share", "host");

const REPORT = fields({
  address,
  state: optional(state),
  snapshots,
  replaced: optional(snapshots),
  source: optional(fields({ ...setAddress, state, snapshots })),
  snapshot: optional(snapshot),
  lastRead: optional(snapshot),
  leaseSeconds: optional(seconds),
  progress: optional(fields({ bytes: count, totalBytes: optional(count) })),
  wait: optional(fields({ side: oneOf("source", "target"), cause: waitCause })),
  problem: optional(problem),
  images: optional(fields({ state: oneOf("fetching", "present", "failed", "unknown"), message: optional(message) })),
});

const request = {
  source,
  target: source,
  ownership: fields({ role: shortText, principal: shortText, owner: shortText }),
  lineage: id,
  generation: count,
};

const inventoryRequest = { id: shortText, from: optional(shortText) };

const listedVolume = fields({ volumeId: id, serviceId: shortText, owner: shortText, lineage: optional(id), name: optional(setName) });

const listedSet = fields({
  volumeId: id,
  name: optional(setName),
  role: shortText,
  owner: shortText,
  isOpen: optional(flag),
  sizes: listOf(when(Number.isFinite), COPY_LIMITS.snapshots),
  state,
  snapshots,
  replaced: snapshots,
  isUnreadable: optional(flag),
  peer: optional(shortText),
  isHandedOver: flag,
  writer: optional(fields({ taskId: shortText, isRunning: flag })),
  isChanging: flag,
});

type CopyMessage = "fetchRequest" | "fetchAnswer" | "renewRequest" | "renewAnswer" | "inventoryRequest" | "inventoryPage";

/** The messages between agents, and those of an inventory. Each check returns the path of an invalid field, or undefined. */
export const COPY_MESSAGES: Readonly<Record<CopyMessage, Check>> = {
  inventoryRequest: fields(inventoryRequest),
  inventoryPage: fields({
    ...inventoryRequest,
    address,
    sets: listOf(listedSet, COPY_LIMITS.snapshots),
    isIncomplete: optional(flag),
    creators: optional(listOf(shortText, COPY_LIMITS.snapshots)),
    volumes: optional(listOf(listedVolume, COPY_LIMITS.listedVolumes)),
    next: optional(shortText),
  }),
  fetchRequest: fields({
    ...request,
    purpose: oneOf("round", "handover", "seed"),
    snapshots,
    snapshot: optional(snapshot),
    leaseSerial: optional(count),
    reached: optional(snapshot),
    project: optional(shortText),
  }),
  fetchAnswer: fields({
    set: optional(fields({ state, snapshots, began: optional(snapshot), ancestry: optional(snapshots), growingBytes: optional(count) })),
    problem: optional(problem),
    snapshot: optional(snapshot),
    parent: optional(snapshot),
    waitsFor: optional(waitCause),
  }),
  renewRequest: fields({ ...request, leaseSerial: count, token: shortText }),
  renewAnswer: fields({ token: shortText, againMs: integer(COPY_LIMITS.seconds * 1000) }),
};

/** A valid id is safe as a file name. */
export function isSnapshotId(value: unknown): value is SnapshotId {
  return typeof value === "string" && /^(?:0|[1-9]\d{0,15})-(?:0|[1-9]\d{0,15})$/.test(value);
}

/** Returns undefined if the task has no instruction. */
export function instructionOf(task: Labelled | undefined): Checked<CopyInstruction> | undefined {
  if (labelOf(task, COPY_LABEL) === undefined) return undefined;
  const value = objectIn(task);
  if (value === undefined) return refuse(`the label ${COPY_LABEL} must be a JSON object of at most ${COPY_LIMITS.labelLength} characters`);
  const instruction = value as unknown as CopyInstruction;
  const path = INSTRUCTION(value) ?? ACTIONS[instruction.action](value);
  if (path !== undefined) return refuse(`the label ${COPY_LABEL} has no valid "${path.slice(1)}"`);
  if (instruction.action === "write" && instruction.dissolve === true && instruction.leaseSeconds !== undefined) {
    return refuse(`the label ${COPY_LABEL} cannot have both "dissolve" and "leaseSeconds"`);
  }
  return accept(instruction);
}

/** Returns undefined unless the status has a valid report. An agent that predates copies sends none. */
export function reportIn(status: Labelled | undefined): CopyReport | undefined {
  const value = objectIn(status);
  return REPORT(value) === undefined ? (value as unknown as CopyReport) : undefined;
}

export function copyLabel(content: CopyInstruction | CopyReport): { key: string; value: string } {
  return { key: COPY_LABEL, value: JSON.stringify(content) };
}

function objectIn(message: Labelled | undefined): Readonly<Record<string, unknown>> | undefined {
  return (labelOf(message, COPY_LABEL)?.length ?? 0) > COPY_LIMITS.labelLength ? undefined : jsonLabelOf(message, COPY_LABEL);
}
