/** Asks the cron framework which of an owner's jobs need a secret. */
import { type ApiClient, MesarchError } from "../../../sdk/index.ts";
import { toMesarchError } from "../../../util/base/errors.ts";
import { SECRET_USERS_PATH } from "../../common/service-access.ts";

export async function jobsUsingSecret(cron: ApiClient, owner: string, secret: string): Promise<string[]> {
  try {
    const query = new URLSearchParams({ owner, secret }).toString();
    return (await cron.call({ path: `${SECRET_USERS_PATH}?${query}` })).body as string[];
  } catch (cause) {
    const message = `cron did not report whether a job uses the secret ${secret}: ${toMesarchError(cause).message}`;
    throw new MesarchError("conflict", message, {
      cause,
      remedy: "Repeat the command when cron runs, or use --force.",
    });
  }
}
