// Paths in the tree, and their URLs.

// The files of etcd keys are in one directory, and a colon in a name is a slash in the key. Here they form a tree, as in
// web/keys.go: /etcd/kv/:service:pg:leader is the entry leader of the key directory /etcd/kv/:service:pg:*.
export const keysRoot = "/etcd/kv";

// isKey reports whether a path is that of a key, or of a key directory below keysRoot.
export const isKey = (path) => path.startsWith(keysRoot + "/") && path.lastIndexOf("/") === keysRoot.length;
export const isKeyDir = (path) => path === keysRoot || isKey(path) && path.endsWith("*");

// nameAt returns where the last name of a path begins.
function nameAt(path) {
  let at = path.lastIndexOf("/") + 1;
  if (!isKey(path)) return at;
  const last = path.length - (path.endsWith("*") ? 2 : 1); // a colon there belongs to the name, and so does one at its beginning
  for (let colon; (colon = path.indexOf(":", at + 1)) >= 0 && colon < last;) at = colon + 1;
  return at;
}

// stemOf returns how the paths below a directory begin.
export const stemOf = (dir) => dir === "/" ? "/" : isKey(dir) && dir.endsWith("*") ? dir.slice(0, -1) : dir + "/";

export function parentOf(path) {
  const stem = path.slice(0, nameAt(path));
  return stem.endsWith(":") ? stem + "*" : stem.slice(0, -1) || "/";
}

export const nameOf = (path) => path.slice(nameAt(path));
export const join = (dir, name) => stemOf(dir) + name;
export const isBelow = (path, dir) => path.startsWith(stemOf(dir)) && !(dir.endsWith("*") && (path === dir || path === stemOf(dir)));

// withoutFinalSlash returns the path of a directory as the store names it. The final slash of a key is a part of that key.
export const withoutFinalSlash = (path) => path.replace(/^(?!\/etcd\/kv\/.)(.+)\/$/, "$1");

export const isInCtl = (path) => /^\/ctl(\/|$)/.test(path);

// namesBelow returns the names that lead from a directory to a path below it.
export function namesBelow(dir, path) {
  const names = [];
  for (; path !== dir && path !== "/"; path = parentOf(path)) names.unshift(nameOf(path));
  return names;
}

// root is the path of the WebView's URL: empty, unless a proxy has the WebView below a path.
const root = new URL("../../..", import.meta.url).pathname.slice(0, -1);

// urlOf returns the URL of a path of the server.
export const urlOf = (path) => root + path;

// here returns the path of the server that this page has.
export const here = () => location.pathname.slice(root.length) + location.search;

// These paths have another meaning in a URL: they are for programs or, in /_, for the WebView itself. So the pages of such files have
// other URLs.
const taken = /^\/(events|metrics|livez|readyz|(_|debug\/pprof)(\/.*)?)$/;

// hrefOf returns the URL of a file's or directory's page, with options for its parts. Paths with . or .. are in the query, since
// browsers would resolve them. Of the characters of names, only % means something else in the path of a URL.
export function hrefOf(path, rev = null, options = {}) {
  const changed = path.split("/").some((name) => name === "." || name === "..");
  const query = new URLSearchParams(options);
  if (rev !== null) query.set("rev", rev);
  let page = path.replaceAll("%", "%25");
  const isInvalid = /^\/\/|[\\?#]/.test(path); // a report may name any path, and //name would lead to another site
  if (changed || isInvalid || taken.test(path)) {
    page = "/";
    query.set("path", path);
  }
  const text = query.toString().replaceAll("%2F", "/");
  return urlOf(text ? page + "?" + text : page);
}
