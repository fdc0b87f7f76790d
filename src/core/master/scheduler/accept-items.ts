/** Divides an ACCEPT into items, and the items into steps of bounded cost (13.7, 13.8). */
import { limits } from "../../model/bounds/limits.ts";
import { elementsError, measure, type MessageSize, sizeError } from "../../model/bounds/message-size.ts";
import { type Offer_Operation, Offer_Operation_Type as OperationType, type TaskInfo } from "../../../wire/gen/mesos/v1/mesos.ts";

/** The budget of one step, in ordinary tasks: a few milliseconds. */
const TASKS_PER_STEP = 100;
/** A large task counts as several: this many elements, or bytes, cost about as much as an ordinary task. */
const ELEMENTS_PER_TASK = 100;
const BYTES_PER_TASK = 10 * 1024;
/** Any other operation rewrites the row of its agent, which costs more with each reservation there. */
const TASKS_PER_CONVERSION = 20;
const RESERVATIONS_PER_TASK = 3;

const CONVERSIONS: ReadonlySet<OperationType | undefined> = new Set([
  OperationType.RESERVE,
  OperationType.UNRESERVE,
  OperationType.CREATE,
  OperationType.DESTROY,
  OperationType.GROW_VOLUME,
  OperationType.SHRINK_VOLUME,
]);

/** One task of an operation, or an operation without tasks. */
export interface AcceptItem {
  readonly operation: Offer_Operation;
  readonly task?: TaskInfo;
}

export interface MeasuredItem extends AcceptItem {
  /** Set if the item is too large to be examined. Its tasks are refused with this message. */
  readonly error: string | undefined;
}

export function itemsOf(operation: Offer_Operation): readonly AcceptItem[] {
  const { type, launch, launchGroup } = operation;
  if (type === OperationType.LAUNCH) return (launch?.taskInfos ?? []).map((task) => ({ operation, task }));
  // The tasks of a group that is too long are refused one by one, in as many steps as that takes.
  const tasks = type === OperationType.LAUNCH_GROUP ? (launchGroup?.taskGroup?.tasks ?? []) : [];
  return tasks.length > limits.tasksPerGroup ? tasks.map((task) => ({ operation, task })) : [{ operation }];
}

/** Whether it changes an agent's reservations or volumes. */
export function isConversion({ type }: Offer_Operation): boolean {
  return CONVERSIONS.has(type);
}

export function tasksOf({ operation, task }: AcceptItem): readonly TaskInfo[] {
  if (task !== undefined) return [task];
  return operation.type === OperationType.LAUNCH_GROUP ? (operation.launchGroup?.taskGroup?.tasks ?? []) : [];
}

/** The first items, as many as one step handles, and at least one. `reservations`: how many their agent has. */
export function nextItems(items: readonly AcceptItem[], reservations = 0): MeasuredItem[] {
  const next: MeasuredItem[] = [];
  let cost = 0;
  while (next.length < items.length && cost < TASKS_PER_STEP) {
    const item = items[next.length]!;
    const size = sizeOf(item);
    next.push({ ...item, error: errorOf(item, size) });
    cost += Math.max(
      isConversion(item.operation) ? TASKS_PER_CONVERSION + reservations / RESERVATIONS_PER_TASK : 1,
      tasksOf(item).length,
      size.elements / ELEMENTS_PER_TASK,
      size.bytes / BYTES_PER_TASK,
    );
  }
  return next;
}

/** Each task of a group is stored with a copy of the group's executor, which it may also repeat itself. */
function sizeOf(item: AcceptItem): MessageSize {
  if (item.task !== undefined) return measure(item.task);
  const shared = measure(item.operation.launchGroup?.executor);
  const total: MessageSize = { elements: 0, bytes: 0 };
  for (const { executor, ...task } of tasksOf(item)) {
    const [own, repeated] = [measure(task), measure(executor)];
    total.elements += own.elements + Math.max(shared.elements, repeated.elements);
    total.bytes += own.bytes + Math.max(shared.bytes, repeated.bytes);
    if (total.elements > limits.infoElements) break;
  }
  return total;
}

/** The exact size of a row is checked when it is written. These checks only keep that work bounded. */
function errorOf({ operation, task }: AcceptItem, size: MessageSize): string | undefined {
  if (task === undefined) return sizeError("What is launched together", size, limits.batchBytes);
  if (operation.type === OperationType.LAUNCH_GROUP) {
    return `A task group may have ${limits.tasksPerGroup} tasks, and this one has ${operation.launchGroup?.taskGroup?.tasks.length}`;
  }
  // Allocation roles are not stored, so a task may be somewhat larger than its row.
  return size.bytes > limits.batchBytes ? `Task is larger than ${limits.taskInfoBytes} bytes` : elementsError("Task", size);
}
