// CodeMirror on a document of Yjs, which PipitProvider shares and stores.
import { defaultKeymap } from "@codemirror/commands";
import { EditorState } from "@codemirror/state";
import { Decoration, EditorView, keymap, MatchDecorator, ViewPlugin } from "@codemirror/view";
import { PipitProvider } from "pipit-page/yjs";
import { yCollab, yUndoManagerKeymap } from "y-codemirror.next";
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";

const kColours = ["#c2410c", "#be185d", "#0f766e", "#2563eb", "#7c3aed"];
// Never change this text while documents exist: all pages must make the same first edit.
const kTemplate = `# Picnic on Saturday

Everybody who has this page open writes in the same text.

## Who brings what
- Bread and the big blanket
- Lemon cake

## Where
`;

export const colourOf = (name) => kColours[[...name].reduce((sum, letter) => sum + letter.codePointAt(0), 0) % kColours.length];

// The edit has the same author on every page, so Yjs takes it once.
function templateUpdate() {
  const doc = new Y.Doc();
  doc.clientID = 0;
  doc.getText("text").insert(0, kTemplate);
  return Y.encodeStateAsUpdate(doc);
}

// Other pages write their own states. yCollab would put any colour into a style, and stop at a malformed cursor.
class CheckedAwareness extends Awareness {
  getStates() {
    return new Map([...super.getStates()].map(([client, state]) => {
      const name = typeof state?.user?.name === "string" ? state.user.name.slice(0, 30) : "Somebody";
      return [client, { user: { name, color: colourOf(name) }, cursor: this.#isValid(state?.cursor) ? state.cursor : null }];
    }));
  }

  #isValid(cursor) {
    try {
      return [cursor.anchor, cursor.head].every((end) => (end.tname ?? "text") === "text" && Y.createAbsolutePositionFromRelativePosition(end, this.doc));
    } catch {
      return false;
    }
  }
}

// Shows the headings and lists of Markdown.
const signs = new MatchDecorator({
  regexp: /^(#+|-) /g,
  decorate(add, from, to, [, sign]) {
    if (sign !== "-") add(from, from, Decoration.line({ class: sign === "#" ? "title" : "heading" }));
    add(from, to, Decoration.mark({ class: "sign" }));
  },
});
const markdown = ViewPlugin.define((view) => ({
  decorations: signs.createDeco(view),
  update(change) { if (change.docChanged || change.viewportChanged) this.decorations = signs.createDeco(change.view); },
}), { decorations: (plugin) => plugin.decorations });

export function openEditor(pipit, subject, { name, readOnly, parent }) {
  const doc = new Y.Doc(), text = doc.getText("text"), awareness = new CheckedAwareness(doc);
  Y.applyUpdate(doc, templateUpdate());
  awareness.setLocalStateField("user", { name });
  const provider = new PipitProvider(pipit, subject, doc, { awareness, readOnly });
  const view = new EditorView({
    parent,
    doc: text.toString(),
    selection: { anchor: text.length },
    extensions: [
      yCollab(text, awareness),
      keymap.of([...yUndoManagerKeymap, ...defaultKeymap]),  // undoes only this user's edits
      EditorState.readOnly.of(readOnly),  // the server would refuse the edits
      EditorView.lineWrapping,
      EditorView.contentAttributes.of({ "aria-label": "The shared text" }),
      markdown,
    ],
  });
  if (!matchMedia("(pointer: coarse)").matches) view.focus();
  return { provider, readOnly, close() { view.destroy(); provider.destroy(); doc.destroy(); } };
}
