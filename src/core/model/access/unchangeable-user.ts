import { printable } from "../../../util/base/printable.ts";

/** The text of the masters' refusal and of the SDK's warning, when a program sets another user for a known framework. */
export function unchangeableUser(frameworkId: string, stored: string, wanted: string): string {
  const [id, from, to] = [frameworkId, stored, wanted].map(printable);
  return (
    `The user of framework ${id} cannot change from '${from}' to '${to}'. Remove the option framework.user, and set the user of each task. ` +
    `Or run mesarch framework teardown ${id}, which ends its tasks, and start the program again.`
  );
}
