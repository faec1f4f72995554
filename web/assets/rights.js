// Who the reader is, and what it may write, according to the server: see reader in web/reader.go.
import {isInCtl} from "./paths.js";

// readerIn returns the fields of the boot data, or of a hello, that describe the reader.
export const readerIn = ({who, isUser, rights, mayWrite, writes, signedIn}) => ({who, isUser, rights, mayWrite, writes, signedIn});

export const identityOf = ({who, isUser}) => JSON.stringify([who, isUser]);

// accessOf returns a text that differs between two readers if one may see or do more than the other.
export const accessOf = (reader) => JSON.stringify(readerIn(reader));

const includes = (root, path) => root.endsWith("*") ? path.startsWith(root.slice(0, -1)) : root === "/" || path === root || path.startsWith(root + "/");

// mayWrite reports whether the reader may write a file, or all of a directory.
export function mayWrite({mayWrite, writes}, path) {
  if (!mayWrite || !writes) return Boolean(mayWrite);
  if (path === "/etcd/kv" && writes.includes("/etcd/kv/*")) return true;
  return !isInCtl(path) && writes.some((root) => includes(root, path));
}

// placeToWrite returns a directory if the reader may write there, or else the first one below it that it may write, or undefined.
export function placeToWrite(reader, dir) {
  if (mayWrite(reader, dir)) return dir;
  const below = (reader.writes ?? []).filter((root) => includes(dir, root));
  return below.find((root) => !root.startsWith("/etcd/")) ?? below.find((root) => root.startsWith("/etcd/kv/") && root.endsWith(":*"));
}
