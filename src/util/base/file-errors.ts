/** Why a file cannot be had, in words; the system's own name for it is for looking things up. */
const WORDS: Readonly<Record<string, string>> = {
  ENOENT: "there is no such file or directory",
  ENOTDIR: "a part of the path is a file",
  EISDIR: "it is a directory",
  EACCES: "permission denied",
  EPERM: "permission denied",
  EROFS: "the file system is read-only",
  ENOSPC: "the disk is full",
  EEXIST: "it already exists, and is not what is needed",
  ELOOP: "its symbolic links form a loop",
  ENAMETOOLONG: "the name is too long",
};

export function fileTrouble(error: unknown): string {
  const { code = "", message } = error as { code?: string; message?: string };
  return code in WORDS ? `${WORDS[code]} (${code})` : (message ?? String(error));
}
