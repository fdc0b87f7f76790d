import { INSTANCE_LABEL } from "./labels.ts";

interface Named {
  readonly name?: string | undefined;
  readonly labels?: { readonly labels: readonly { readonly key?: string | undefined; readonly value?: string | undefined }[] } | undefined;
}

export function instanceName(serviceId: string, index: number): string {
  return `${serviceId} #${index}`;
}

/** Only the first label is read, so that searching a list does not depend on the number of labels. */
export function instanceOf(task: Named | undefined): string | undefined {
  const first = task?.labels?.labels[0];
  return first?.key === INSTANCE_LABEL ? first.value : undefined;
}

/** Release steps and one-off commands have the label too, but no discovery information. */
export function isServiceInstance(task: (Named & { readonly discovery?: unknown }) | undefined): boolean {
  return instanceOf(task) !== undefined && task?.discovery !== undefined;
}

/** The name that people see. */
export function displayName(task: Named | undefined): string {
  return instanceOf(task) || task?.name || "";
}
