/** `mesarch notify`: chooses where the cluster reports its problems. */
import type { Command } from "commander";
import {
  type ChannelChange,
  CHANNELS_PATH,
  type ChannelView,
  type Delivery,
  requireChannelName,
  TEST_TIMEOUT_MS,
} from "../../frameworks/services/features/notifications/channels/channel.ts";
import { scaled } from "../../util/async/timeout.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { Exit } from "../exit-codes.ts";
import type { Io } from "../io.ts";
import { age, type Kind } from "../output/render.ts";
import { type ChannelFlags, readChannelFlags } from "../services/channel-flags.ts";
import { call } from "../services/requests.ts";

const ADD_HELP = `
A URL is a secret. To keep it off the command line, write @FILE to read it from a file, or - for standard input.

Examples:
  mesarch notify add ops --webhook https://alerts.example.com/mesarch
  mesarch notify add chat --slack @slack-url.txt
  mesarch notify add oncall --mail oncall@example.com --smtp smtp://alerts@mail.example.com --password-file password.txt
  mesarch notify add alive --heartbeat https://monitor.example.com/ping/1f6c`;

const channels: Kind<ChannelView> = {
  name: "Channel",
  columns: [
    { header: "NAME", value: ({ name }) => name },
    { header: "KIND", value: ({ kind }) => kind },
    { header: "ADDRESS", value: ({ address }) => address },
    { header: "LAST DELIVERY", value: ({ lastDelivery: last }) => last && `${age(Date.now() - Date.parse(last.time))} ago` },
    { header: "RESULT", value: ({ lastDelivery: last }) => last && resultOf(last) },
  ],
};

export const define: Define = (command, io) => {
  defineAdd(command.command("add <name>").description("add a webhook, a chat, a mail address or a heartbeat URL; replaces one of that name"), io);

  const list = command.command("list").alias("ls").description("list the channels, with the result of their last delivery");
  clientCommand(list).action(() =>
    withClient(list, io, async (client) => {
      const views = await listChannels(client);
      await client.list(channels, views);
      noteRefusals(client, views);
    }),
  );

  const test = command.command("test [name]").description("make the cluster send a test message to one channel, or to all");
  clientCommand(test)
    .addHelpText("after", "\nThe exit code is 1 if a delivery fails.")
    .action((name: string | undefined) => withClient(test, io, (client) => testChannels(client, name)));

  const remove = command.command("remove <name>").alias("rm").description("remove a channel");
  clientCommand(remove).action((name: string) =>
    withClient(remove, io, async (client) => {
      await call(client, { method: "DELETE", path: channelPath(name) });
      await client.done("remove", name, `channel ${name} is removed`);
    }),
  );
};

function defineAdd(command: Command, io: Io): void {
  clientCommand(command)
    .option("--webhook <url>", "post each notification as JSON")
    .option("--slack <url>", "post each notification as a chat message: Slack, Mattermost, Rocket.Chat, or Discord's URL with /slack")
    .option("--mail <address>", "send each notification to this mail address; needs --smtp")
    .option("--heartbeat <url>", "call this URL every minute while the cluster works")
    .option("--smtp <url>", "mail server: smtp://[USER@]HOST[:587] for STARTTLS, smtps:// for implicit TLS, smtp+plain:// without TLS")
    .option("--password-file <file>", "password of the user in the URL; - for standard input")
    .option("--from <address>", "sender of the mail; default: the user if it is an address, and otherwise the recipient")
    .option("--ca <file>", "certificate of a private CA that issued the server's certificate")
    .addHelpText("after", ADD_HELP)
    .action((name: string, flags: ChannelFlags) =>
      withClient(command, io, async (client) => {
        const request = { method: "PUT", path: channelPath(name), body: await readChannelFlags(flags, io) };
        const { change } = (await call(client, request)) as { change: ChannelChange };
        await client.done("add", name, `channel ${name} is ${change}; try it with: mesarch notify test ${name}`);
      }),
    );
}

async function testChannels(client: Client, name: string | undefined): Promise<void> {
  const names = name === undefined ? (await listChannels(client)).map((view) => view.name) : [name];
  if (names.length === 0) throw new MesarchError("not_found", "there are no channels", { remedy: "Add one with mesarch notify add." });
  const paths = names.map((each) => `${channelPath(each)}/test`);
  const patient = { ...client, config: { ...client.config, timeout: client.config.timeout + scaled(TEST_TIMEOUT_MS) } };
  client.note(`testing ${names.join(", ")}`);
  const views = (await Promise.all(paths.map((path) => call(patient, { method: "POST", path })))) as ChannelView[];
  await client.list({ ...channels, columns: channels.columns.filter(({ header }) => header !== "LAST DELIVERY") }, views);
  noteRefusals(client, views);
  const failed = views.filter(({ lastDelivery }) => lastDelivery?.error !== undefined);
  for (const view of failed) client.note(`error: the test of ${view.name} failed. ${view.lastDelivery?.remedy ?? ""}`);
  if (failed.length > 0) throw new Exit(1);
}

function noteRefusals(client: Client, views: readonly ChannelView[]): void {
  for (const { name, lastRefusal: refusal } of views) {
    if (refusal !== undefined) client.note(`warning: ${name} did not accept "${refusal.title}" at ${refusal.time}: ${refusal.error}`);
  }
}

function resultOf({ error, reply, retryAt }: Delivery): string {
  if (error !== undefined) return `failed: ${error}${retryAt === undefined ? "" : `; paused until ${retryAt}`}`;
  return reply === undefined ? "delivered" : `delivered; the server replied: ${reply}`;
}

async function listChannels(client: Client): Promise<ChannelView[]> {
  return (await call(client, { path: CHANNELS_PATH })) as ChannelView[];
}

/** The name is checked here too, because a URL in its place would reach the audit log as part of the path. */
function channelPath(name: string): string {
  requireChannelName(name);
  return `${CHANNELS_PATH}/${name}`;
}
