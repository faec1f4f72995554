// What the browser remembers for the next visit.

// The browser may not allow it. Then nothing is remembered.
export const memory = {
  get(key, otherwise) {
    try {
      return JSON.parse(localStorage.getItem(key)) ?? otherwise;
    } catch {
      return otherwise;
    }
  },
  set(key, value) {
    try {
      localStorage.setItem(key, JSON.stringify(value));
    } catch {
      // not saved
    }
  },
};

// draftsOverReload keeps a reader's drafts while this tab reloads. The next page deletes the stored copy, even if it has another reader.
export const draftsOverReload = {
  put(identity, drafts) {
    try {
      if (drafts.length > 0) sessionStorage.setItem("drafts", JSON.stringify({identity, drafts}));
      else sessionStorage.removeItem("drafts");
    } catch {
      // not saved
    }
  },
  take(identity) {
    try {
      const kept = JSON.parse(sessionStorage.getItem("drafts"));
      sessionStorage.removeItem("drafts");
      return kept?.identity === identity ? kept.drafts : [];
    } catch {
      return [];
    }
  },
};
