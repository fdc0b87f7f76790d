/** Reads the release step of a definition, and its fields for failed rollouts. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { type App, isStateful, isStep, type ReleaseStep } from "./app.ts";
import { limits } from "./limits.ts";
import { SECONDS } from "./read-values.ts";

const TIMEOUT = { ...SECONDS, min: 1 } as const;

export function readRelease(fields: Fields): Pick<App, "releaseStep" | "progressDeadlineSeconds" | "autoRollback"> {
  return {
    releaseStep: readStep(fields.get("releaseStep")),
    progressDeadlineSeconds: fields.get("progressDeadlineSeconds")?.number(TIMEOUT),
    autoRollback: fields.get("autoRollback")?.boolean() === true ? true : undefined,
  };
}

function readStep(field: Field | undefined): ReleaseStep | undefined {
  if (field === undefined) return undefined;
  if (field.node.kind === "scalar") {
    const cmd = notEmpty(field).string(limits.definitionBytes);
    if (typeof field.node.value !== "boolean") return { cmd };
    return field.boolean() ? {} : undefined;
  }
  if (field.node.kind === "list") field.refuse("must be a command or an object, but is a list", "Write it as { args: [...] }.");
  return field.object((fields) => {
    const [cmd, args] = [fields.get("cmd"), fields.get("args")].map((each) => each && notEmpty(each));
    if (cmd && args) args.refuse("cannot be combined with cmd", "Use cmd for a shell command, or args for a program and its arguments.");
    const timeoutSeconds = fields.get("timeoutSeconds")?.number(TIMEOUT);
    // A misspelled command would turn the service into a step.
    for (const name of fields.unknownNames()) fields.unsupported(name, "Use cmd, args or timeoutSeconds.");
    return {
      cmd: cmd?.string(limits.definitionBytes),
      args: args?.list(limits.entries).map((argument) => argument.string(limits.definitionBytes)),
      timeoutSeconds,
    };
  });
}

/** An unset variable must not turn a service into a step, which has no instances. */
function notEmpty(command: Field): Field {
  return command.isEmpty ? command.refuse("is empty", "Give the step's command, or remove releaseStep.") : command;
}

export function checkStep(fields: Fields, app: App): void {
  if (!isStep(app)) return;
  const refuse = (what: string): never =>
    fields
      .get("releaseStep")!
      .refuse(`has no command, so ${app.id} itself runs once and cannot have ${what}`, `Remove the ${what}, or give releaseStep a cmd.`);
  if (app.instances > 0) refuse("instances");
  if (isStateful(app)) refuse("persistent volumes");
  if (app.routes?.length) refuse("routes");
}
