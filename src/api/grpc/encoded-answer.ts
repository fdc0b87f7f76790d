import { encodedRows } from "../master/answer-pages.ts";
import { encoded } from "../../wire/encoded.ts";
import { OperatorResponse, Tasks } from "../../wire/gen/mesarch/v1/operator.ts";
import { encodeRepeated } from "./encoded-stream.ts";

/** `OperatorResponse.tasks` and `Tasks.tasks`: their numbers. */
const ANSWER_FIELD = 8;
const TASKS_FIELD = 1;

/** An answer as bytes. A list of tasks may be long: its rows were encoded before, some at a time, and are only copied. */
export function encodeAnswer(response: OperatorResponse): Buffer {
  const { answer } = response;
  const rows = answer?.$case === "tasks" ? encodedRows.get(answer.value.tasks) : undefined;
  if (answer?.$case !== "tasks" || rows === undefined) return Buffer.from(encoded(OperatorResponse, response));
  const rest = encoded(Tasks, { ...answer.value, tasks: [] });
  return encodeRepeated(ANSWER_FIELD, [encodeRepeated(TASKS_FIELD, rows, rest)], encoded(OperatorResponse, { ...response, answer: undefined }));
}
