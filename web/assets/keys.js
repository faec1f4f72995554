// etcd keys under their real names. paths.js says how their files form a tree.
import {el} from "./dom.js";
import {keysRoot, isKeyDir, isKey, parentOf, nameOf} from "./paths.js";

// decoded returns a part of a key, given that part of its file's name. Bytes that cannot be printed stay as %XX.
function decoded(name) {
  const text = name.replace(/[%*]$/, "").replaceAll(":", "/") || name;
  return text.replace(/(%[0-9A-F]{2})+/g, (escaped) => {
    try {
      const plain = decodeURIComponent(escaped);
      return /\p{C}/u.test(plain) ? escaped : plain;
    } catch {
      return escaped;
    }
  });
}

// fileOfTyped returns the file that a typed path means. Below keysRoot, slashes belong to the key, and a key has only one spelling.
export function fileOfTyped(path) {
  const stem = keysRoot + "/";
  if (!path.startsWith(stem)) return path;
  const name = path.slice(stem.length).replace(/%([0-9A-F]{2})/gi, (escaped, digits) => {
    const plain = String.fromCharCode(parseInt(digits, 16));
    return /[\w.@+=,~/-]/.test(plain) ? plain : escaped.toUpperCase();
  });
  return stem + name.replaceAll("/", ":");
}

// labelOf returns the name of a path within its directory.
export function labelOf(path) {
  if (!isKey(path)) return nameOf(path);
  return decoded(nameOf(path).replace(/:\*$/, ""));
}

// titleOf returns the whole key of a file, the prefix of a key directory, or else the path.
export const titleOf = (path) => isKey(path) ? decoded(path.slice(keysRoot.length + 1)) : path;

// titled returns the same as nodes, with a mark for a key.
export const titled = (path) => isKey(path) ? [el("span", {class: "tag"}, "etcd"), titleOf(path)] : [path];

// asKeyTree translates a frame for the model. A key that comes or goes may create or remove key directories, so those
// above it are loaded again.
export function asKeyTree(frame) {
  const rows = [], stale = new Set();
  for (const row of frame.rows || []) {
    const path = keysRoot + "/" + row.n;
    if (row.d !== keysRoot) rows.push(row);
    else if (row.was && row.now) rows.push({...row, d: parentOf(path), n: nameOf(path), now: {...row.now, n: nameOf(path)}});
    else for (let dir = parentOf(path); isKeyDir(dir); dir = parentOf(dir)) stale.add(dir);
  }
  const dirs = frame.dirs || [];
  return {...frame, rows, dirs: [...dirs, ...[...stale].map((d) => ({d}))], allKeys: dirs.some(({d}) => d === keysRoot)};
}
