/** An SMTP server on loopback, with just enough of the protocol for one mail. */
import { once } from "node:events";
import { createServer } from "node:net";
import { TLSSocket } from "node:tls";

/** `mode` is "starttls", "implicit" or "plain". `replies` replaces the reply to a command, by its first word. The key `.` may have a function, which returns the reply to a mail or a promise of it. */
export async function smtpServer(mode: string, tls?: object, replies: object = {}) {
  const commands = [];
  const mails = [];
  const sockets = new Set();
  const secure = (socket) => new TLSSocket(socket, { isServer: true, ...tls });
  const serve = (socket, isSecure: boolean) => {
    let [rest, mail] = ["", undefined];
    const reply = (line: string) => socket.write(`${line}\r\n`);
    const onLine = (line: string) => {
      if (mail !== undefined && line !== ".") return void (mail += `${line}\n`);
      if (mail !== undefined) {
        mails.push(mail);
        mail = undefined;
        return void Promise.resolve(replies["."]?.() ?? "250 queued").then(reply);
      }
      commands.push({ line, isSecure });
      const [verb] = line.split(" ");
      if (verb in replies) return reply(replies[verb]);
      if (verb === "EHLO") return reply(`250-test\r\n${mode === "starttls" && !isSecure ? "250-STARTTLS\r\n" : ""}250 AUTH PLAIN`);
      if (verb === "STARTTLS" && mode !== "starttls") return reply("502 not implemented");
      if (verb === "DATA") mail = "";
      reply({ STARTTLS: "220 ready", AUTH: "235 accepted", DATA: "354 go on" }[verb] ?? "250 ok");
      if (verb === "STARTTLS") serve(secure(socket.removeAllListeners("data")), true);
    };
    sockets.add(socket.on("error", () => {}));
    socket.on("data", (chunk) => {
      const lines = (rest + chunk).split("\r\n");
      rest = lines.pop();
      lines.forEach(onLine);
    });
    return socket;
  };
  const server = createServer((socket) => serve(mode === "implicit" ? secure(socket) : socket, mode === "implicit").write("220 test\r\n"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    host: `localhost:${server.address().port}`,
    commands,
    mails,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
