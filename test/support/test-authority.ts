import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

export interface Issued {
  readonly cert: string;
  readonly key: string;
}

/** A CA that no host trusts, in a temporary directory that tests may also use for other files. */
export class TestAuthority implements AsyncDisposable {
  readonly directory: string;
  /** The CA's certificate in PEM. */
  readonly pem: string;

  private constructor(directory: string, pem: string) {
    this.directory = directory;
    this.pem = pem;
  }

  static async create(): Promise<TestAuthority> {
    const directory = await mkdtemp(join(tmpdir(), "mesarch-ca-"));
    return new TestAuthority(directory, (await createCertificate(directory, "ca", [])).cert);
  }

  get path(): string {
    return join(this.directory, "ca.pem");
  }

  /** Writes `NAME.pem` and `NAME.key`. The certificate is valid for the name and for 127.0.0.1. */
  issue(name: string): Promise<Issued> {
    const extensions = ["-addext", `subjectAltName=DNS:${name},IP:127.0.0.1`, "-addext", "basicConstraints=CA:FALSE"];
    return createCertificate(this.directory, name, ["-CA", "ca.pem", "-CAkey", "ca.key", ...extensions]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.directory, { recursive: true, force: true });
  }
}

async function createCertificate(cwd: string, name: string, options: readonly string[]): Promise<Issued> {
  const request = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2", "-subj", `/CN=${name}`];
  await promisify(execFile)("openssl", [...request, ...options, "-out", `${name}.pem`, "-keyout", `${name}.key`], { cwd });
  return { cert: await readFile(join(cwd, `${name}.pem`), "utf8"), key: await readFile(join(cwd, `${name}.key`), "utf8") };
}
