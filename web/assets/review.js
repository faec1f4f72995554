// Invariant: a write names only revs from a review, and only the reader's explicit act changes a review.
//
// A review has the revs of files as the page has first shown them. Drawing, frames, loads and Back only read a review. Every
// write needs a Guard, which only this module can make. The module has no imports and no DOM, and tsc checks its types.

/** @typedef {[path: string, rev: number]} Version A missing file has the rev 0. */
/** @typedef {{path: string, versions: Version[], id?: string, isDefault?: boolean}} Item A change, with the versions that it reads or replaces. */
/** @typedef {{revs: Map<string, number> | null, choices: Map<string, boolean>}} Marks The revs are null until the page shows the files. */
/** @typedef {{serial: number, reviews: Map<string, Marks>}} Saved For history.state. It has no value of a file. */
/** @typedef {{rev: number}} File */
/** @typedef {{from: File, rival?: {of: File, file: File}}} Draft The review of the editor. */

// A Guard has the fields of an editRequest that say which versions a write may replace: see web/edit.go.
class Guard {
  /** @param {{rev?: number, plan?: string, chosen?: string}} fields */
  constructor(fields) { this.fields = fields; }
}

/**
 * guarded returns the body of a write.
 * @param {object} request
 * @param {Guard} guard
 */
export function guarded(request, guard) {
  if (!(guard instanceof Guard) || ["rev", "plan", "chosen"].some((name) => name in request)) throw new TypeError("a write takes its guard from a review");
  return {...request, ...guard.fields};
}

/**
 * guardOfDialog is the review of a dialog without choices. Such a dialog shows one file or one preview, and is never drawn again.
 * @param {{rev?: number, plan?: string}} shown
 */
export const guardOfDialog = ({rev, plan}) => new Guard({rev, plan});

// replacesNothing guards a copy to a new path, and the end of a session.
export const replacesNothing = new Guard({});

// The editor.

/** @param {Draft} draft */
export const guardOfDraft = (draft) => new Guard({rev: draft.from.rev});

/**
 * rivalOf returns the version that the reader is asked about in a conflict: the first one that the editor has shown.
 * @param {Draft} draft
 * @param {File} present
 */
export const rivalOf = (draft, present) => draft.rival?.of === draft.from ? draft.rival.file : acceptRival(draft, present);

/**
 * acceptRival is the reader's wish to be asked about a later version.
 * @param {Draft} draft
 * @param {File} file
 */
export function acceptRival(draft, file) {
  draft.rival = {of: draft.from, file};
  return file;
}

/**
 * overrule is the reader's decision to replace the rival's version.
 * @param {Draft} draft
 */
export function overrule(draft) {
  if (draft.rival?.of === draft.from) draft.from = draft.rival.file;
}

// Lists with checkboxes.

export class Review {
  /**
   * @param {Marks} marks
   * @param {() => void} onChange
   */
  constructor(marks, onChange) {
    this.marks = marks;
    this.onChange = onChange;
  }

  /**
   * begin records the first list that the page shows. A later list changes nothing.
   * @param {Item[]} items
   */
  begin(items) {
    if (this.marks.revs !== null) return;
    this.marks.revs = new Map(items.flatMap((item) => item.versions));
    this.onChange();
  }

  /** @param {Item} item */
  covers(item) { return item.versions.every(([path, rev]) => this.marks.revs?.get(path) === rev); }

  /** @param {Item} item */
  isChecked(item) { return this.covers(item) && (this.marks.choices.get(item.path) ?? Boolean(item.isDefault)); }

  /**
   * check is the reader's click on a checkbox. To check an item accepts the versions that are shown beside the box.
   * @param {Item[]} items
   * @param {boolean} isChecked
   */
  check(items, isChecked) {
    for (const item of items) {
      this.marks.choices.set(item.path, isChecked);
      if (isChecked) for (const [path, rev] of item.versions) this.marks.revs?.set(path, rev);
    }
    this.onChange();
  }

  /**
   * guardOf names the checked items. The ID of an item depends on the revs of its versions.
   * @param {Item[]} items
   */
  guardOf(items) {
    const ids = items.filter((item) => this.isChecked(item)).map((item) => item.id);
    if (ids.length === 0) throw new RangeError("no file is checked"); // without IDs, a request has another meaning
    return new Guard({chosen: ids.join(" ")});
  }

  /**
   * end follows a successful write. The items that the write has left out are unchecked in the next review, too.
   * @param {Item[]} items
   */
  end(items) {
    const unchecked = [...this.marks.choices].filter(([, isChecked]) => !isChecked).map(([path]) => path);
    const leftOut = items.filter((item) => !this.isChecked(item)).map((item) => item.path);
    this.marks.choices = new Map([...unchecked, ...leftOut].map((path) => [path, false]));
    this.marks.revs = null;
    this.onChange();
  }
}

export const maxReviews = 16; // of one tab

// Reviews has the reviews of a tab. Each entry of the browser's history gets a copy, so they survive links and reloads.
export class Reviews {
  /** @param {() => void} onChange */
  constructor(onChange) {
    /** @type {Saved} */
    this.saved = {serial: 0, reviews: new Map()};
    this.onChange = onChange;
  }

  /**
   * restore takes the copy of an entry, unless the reader has acted since that copy was made.
   * @param {Saved | undefined} saved
   */
  restore(saved) {
    if (saved && saved.serial > this.saved.serial) this.saved = saved;
  }

  /**
   * of returns the review of a subject, such as two directories.
   * @param {unknown[]} subject
   */
  of(...subject) {
    const key = JSON.stringify(subject), marks = this.saved.reviews.get(key) ?? {revs: null, choices: new Map()};
    return new Review(marks, () => {
      const others = [...this.saved.reviews].filter(([other]) => other !== key);
      this.saved = {serial: this.saved.serial + 1, reviews: new Map([...others.slice(1 - maxReviews), [key, marks]])};
      this.onChange();
    });
  }
}
