// The parts around the tree: the top of the page, the path, and the foot.
import {el, icon, renew, inPage} from "./dom.js";
import {capitalized} from "./text.js";
import {memory} from "./memory.js";
import {hrefOf, join, urlOf, namesBelow, isKey, isInCtl} from "./paths.js";
import {labelOf, titleOf} from "./keys.js";
import {mayWrite, placeToWrite} from "./rights.js";

// showsPast reports whether a view is of an earlier rev. Only the tree has a past: the other pages are always live.
export const showsPast = (view) => view.page === "tree" && view.rev !== null;

// A Layout has the parts of every page that depend on where the reader is, and on what they may do.
export class Layout {
  constructor({boot, view, go, onNew, onCompare, onCopy, onRename, onDelete, onUndo, onHistory, onDownload, onSignOut}) {
    Object.assign(this, {boot, view, go});
    this.search = el("input", {type: "search", id: "search", placeholder: matchMedia("(max-width: 44rem)").matches ? "Search" : "Search: words, or /app/**", "aria-label": "Search", autocomplete: "off", spellcheck: "false", enterkeyhint: "search"});
    this.tabs = [["Tree", "tree", "/"], ["Locks", "locks", "/_/locks"], ["Cluster", "cluster", "/_/cluster"]].map(([title, page, path]) =>
      el("a", {href: urlOf(path), class: "tab", "data-page": page, onclick: inPage(() => go({page}))}, title));
    this.crumbs = el("nav", {class: "crumbs", "aria-label": "Path"});
    this.newButton = boot.edit && el("button", {class: "quiet-button", id: "new-file", "aria-label": "New file", title: "New file", onclick: onNew}, icon("plus"), el("span", {class: "wide"}, "New file"));
    const tool = (id, title, picture, onclick) => el("button", {class: "quiet-button", id, "aria-label": title, title, onclick}, icon(picture));
    this.compareButton = tool("compare-dir", "Compare with…", "compare", onCompare);
    this.compareButton.append(el("span", {class: "wide"}, "Compare with…"));
    this.copyButton = tool("copy-dir", "Copy this directory", "copy", onCopy);
    this.dirTools = el("span", {class: "tools"}, tool("rename-dir", "Rename this directory", "rename", onRename), tool("delete-dir", "Delete this directory", "trash", onDelete));
    this.download = el("a", {class: "quiet-button", id: "download-dir", download: true, "aria-label": "Download this directory", title: "Download this directory as JSON", onclick: inPage(() => onDownload(this.download.href))}, icon("download"));
    this.toHistory = el("button", {class: "action", id: "to-history", onclick: onHistory}, "Find the deletion in History");
    this.absence = el("p", {class: "absence", hidden: true}, el("b"), this.toHistory);
    this.undoButton = el("button", {class: "quiet-button", id: "undo-dir", "aria-label": "Put back", title: "Restore this directory to the state shown", onclick: onUndo}, icon("back"), el("span", {class: "wide"}, "Put back…"));
    this.historyButton = el("button", {class: "quiet-button", id: "history-button", title: "Who has changed what below this path?", onclick: onHistory}, icon("clock"), "History");
    this.signOut = el("form", {method: "post", action: urlOf("/_/signout"), class: "signout", hidden: !boot.signedIn, onsubmit: onSignOut}, el("button", {class: "quiet-button", "aria-label": "Sign out", title: "Sign out"}, el("span", {class: "narrow"}, icon("leave")), el("span", {class: "wide"}, "Sign out")));
    this.who = el("span", {id: "who", hidden: !boot.who, title: "Signed in as " + boot.who + ": " + boot.rights},
      icon("person"), el("span", {class: "offscreen"}, "Signed in as "), el("b", {}, boot.who));
    this.addr = el("span", {id: "node"});
    this.id = el("span", {class: "id"});
    this.name(boot);
  }

  // place puts everything into the page.
  place({banner, pastBar, main}) {
    const {boot} = this;
    document.body.prepend(
      el("header", {class: "top"}, el("h1", {class: "offscreen"}, boot.name + " in doozer"),
        el("a", {class: "brand", href: urlOf("/")}, el("img", {src: document.querySelector("link[rel=icon]").href, alt: "", width: 22, height: 22}), el("span", {}, boot.name)),
        el("nav", {class: "pages", "aria-label": "Pages"}, ...this.tabs),
        el("label", {class: "search"}, icon("search"), this.search, el("kbd", {}, "/")),
        el("div", {class: "right"}, banner.state, themeButton(), this.who, this.signOut)),
      banner.element,
      el("div", {class: "bar"}, this.crumbs, el("section", {class: "tools", "aria-label": "Directory"}, this.undoButton, this.download, this.compareButton, this.copyButton, this.dirTools, this.newButton, this.historyButton)),
      pastBar.element, main, el("div", {id: "writes", role: "status"}),
      el("footer", {}, el("span", {}, "doozerd " + boot.version), this.addr, this.id, boot.open && el("b", {class: "open"}, boot.open)),
      el("p", {id: "note", role: "status"}), el("p", {id: "announced", class: "offscreen", role: "status"}));
  }

  // name shows the node that the page is connected to.
  name({addr, node}) {
    this.addr.textContent = addr;
    this.id.textContent = node;
  }

  // fitRev makes room for the digits of a rev. After a recovery, it has 10 to 16.
  fitRev(rev) {
    const digits = String(rev).length;
    if (digits !== this.digits) document.documentElement.style.setProperty("--digits", this.digits = digits);
  }

  // blank removes all data from the document, and says why. Timers and answers still arrive until the next page has loaded. They find
  // their status lines, and what they write is removed before it is shown.
  blank(why) {
    const lines = document.querySelectorAll("#writes, #note, #announced"), reason = el("p", {class: "why", role: "status"}, why);
    const clear = () => {
      for (const line of lines) line.replaceChildren();
      document.body.replaceChildren(reason, ...lines);
      observer.takeRecords();
    };
    const observer = new MutationObserver(clear);
    observer.observe(document.body, {childList: true, subtree: true});
    document.getElementById("boot")?.remove();
    document.title = "doozer";
    document.body.className = "blank";
    clear();
  }

  draw() {
    const {view, boot} = this, isTree = view.page === "tree";
    document.title = (isTree ? titleOf(view.file ?? view.root) : view.page) + " · " + boot.name + " · doozer";
    for (const tab of this.tabs) tab.setAttribute("aria-current", tab.dataset.page === view.page ? "page" : "false");
    document.body.classList.toggle("on-cluster", view.page === "cluster");
    document.body.classList.toggle("on-locks", view.page === "locks");
    document.body.classList.toggle("on-compare", view.page === "compare");
    this.historyButton.setAttribute("aria-expanded", String(view.history !== null));
    this.undoButton.hidden = view.rev === null || !this.mayUndo(view.root);
    document.body.classList.toggle("with-file", isTree && view.file !== null);
    document.body.classList.toggle("past", showsPast(view));
    if (this.newButton) this.newButton.hidden = !placeToWrite(boot, view.root);
    const isOrdinary = view.rev === null && !isKey(view.root) && !/^\/(ctl(\/.*)?)?$/.test(view.root);
    this.compareButton.hidden = !isOrdinary;
    this.copyButton.hidden = !isOrdinary || !boot.edit || !boot.mayWrite; // the copy may go to another directory
    this.dirTools.hidden = !isOrdinary || !boot.edit || !mayWrite(boot, view.root);
    this.download.hidden = isKey(view.root) || isInCtl(view.root);
    this.download.href = urlOf("/_/files/") + "?" + new URLSearchParams({path: view.root, export: 1, download: 1, ...view.rev !== null && {rev: view.rev}});
    const parts = [this.crumb("/", "/")];
    let path = "";
    for (const name of namesBelow("/", view.root)) {
      path = join(path || "/", name);
      parts.push(el("span", {class: "slash", "aria-hidden": "true"}, parts.length > 1 ? "/" : ""), this.crumb(path, labelOf(path)));
    }
    renew(this.crumbs, ...parts);
  }

  // showAbsence says whether the open directory has no files. Then it does not exist, unless the server has sent a denial.
  showAbsence(isAbsent, denial) {
    this.absence.hidden = !isAbsent;
    renew(this.absence.firstChild, denial ? capitalized(denial) + "." : "This directory does not exist now.");
    this.toHistory.hidden = Boolean(denial) || this.view.history !== null;
    document.body.classList.toggle("absent", isAbsent);
  }

  mayUndo(path) { return Boolean(this.boot.edit && mayWrite(this.boot, path)) && !isInCtl(path); }

  crumb(path, text) {
    const {view, go} = this;
    return el("a", {href: hrefOf(path, view.rev), "aria-current": path === view.root ? "location" : false, onclick: inPage(() => go({root: path, file: null}))}, text);
  }
}

const themes = ["auto", "light", "dark"];

function themeButton() {
  const button = el("button", {class: "quiet-button", id: "theme", "aria-label": "Colours"}, icon("theme"));
  const set = (theme) => {
    document.documentElement.dataset.theme = theme;
    button.title = "Colours: " + theme;
    memory.set("theme", theme);
  };
  button.addEventListener("click", () => set(themes[(themes.indexOf(document.documentElement.dataset.theme) + 1) % themes.length]));
  set(memory.get("theme", "auto"));
  return button;
}
