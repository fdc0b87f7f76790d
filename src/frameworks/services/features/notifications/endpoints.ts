/** The endpoints of `mesarch notify`. Notifications describe the services of all owners, so these are only for admins. */
import { MesarchError, type User } from "../../../../sdk/index.ts";
import { json, type Routes } from "../../../common/routes.ts";
import { CHANNELS_PATH, requireChannelName } from "./channels/channel.ts";
import { readChannel } from "./channels/read-channel.ts";
import type { StoredChannels } from "./channels/stored-channels.ts";
import { type ApiContext, isAdmin } from "../../api/access.ts";
import { bodyOf } from "../../api/requests.ts";

export interface ChannelsContext extends ApiContext {
  readonly channels?: StoredChannels;
}

export const channelRoutes: Routes<ChannelsContext> = {
  [`GET ${CHANNELS_PATH}`]: async (context, { user }) => json((await channelsFor(context, user)).list()),
  [`PUT ${CHANNELS_PATH}/:name`]: async (context, request, name) => {
    const channels = await channelsFor(context, request.user, name);
    return json({ change: await channels.put(name, (await bodyOf(request)).object(readChannel)) });
  },
  [`DELETE ${CHANNELS_PATH}/:name`]: async (context, { user }, name) => {
    await (await channelsFor(context, user, name)).remove(name);
    return { status: 204 };
  },
  // A failed delivery is part of the result. As an error status, clients would take it for a failure of this API.
  [`POST ${CHANNELS_PATH}/:name/test`]: async (context, { user }, name) => json(await (await channelsFor(context, user, name)).test(name)),
};

/** Returns undefined if there are none, or if the caller is no admin. */
export async function channelWarnings({ channels }: ChannelsContext, user: User): Promise<string[] | undefined> {
  const warnings = channels?.warnings() ?? [];
  return warnings.length > 0 && (await isAdmin(user)) ? warnings : undefined;
}

async function channelsFor({ channels }: ChannelsContext, user: User, name?: string): Promise<StoredChannels> {
  if (!(await isAdmin(user)))
    throw new MesarchError("refused", `principal '${user.principal}' may not see or change the notification channels`, { remedy: "Ask an admin." });
  if (channels === undefined) throw new MesarchError("not_found", "this instance sends no notifications");
  if (name !== undefined) requireChannelName(name);
  return channels;
}
