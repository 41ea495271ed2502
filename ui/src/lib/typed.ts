/** Searches and the order of names, by the rules of `core/text/typed_names.py`. */

const DEVICE = /^(\/dev\/(mapper\/|disk\/by-id\/)?)?(dm-name-|dm-uuid-mpath-)?/;
const IDENTIFIER = /^(?:scsi-|wwn-|nvme-|mpath-)?(?:naa\.|eui\.|0x)?([0-9a-f]{4,}|[0-9a-f]{2}(?:[:-][0-9a-f]{2}){2,})$/;

/** Return the words of a search in lower case. */
export function wordsOf(search: string): string[] {
  return search.toLowerCase().split(/\s+/).filter(Boolean);
}

/** Return a test for texts that contain every word of a search, as typed or as pathfleet spells it. */
export function finder(search: string): (text: string) => boolean {
  const words = wordsOf(search).map(spellings);
  return (text) => {
    const lower = text.toLowerCase();
    return words.every((forms) => forms.some((form) => lower.includes(form)));
  };
}

function spellings(word: string): string[] {
  const plain = word.replace(DEVICE, "");
  const digits = IDENTIFIER.exec(plain)?.[1]?.replace(/[:-]/g, "");
  const portal = plain.replace(/(:\d+),\d+$/, "$1");
  return [...new Set([word, portal, digits ?? word, word.replaceAll("_", "-")])];
}

/** Compare names with their numbers by value: pve2 comes before pve10. */
export function natural(a: string, b: string): number {
  const [first, second] = [padded(a), padded(b)];
  return first < second ? -1 : Number(first > second);
}

function padded(name: string): string {
  return `${name.replace(/\d{1,18}/g, (digits) => `\x01${digits.padStart(18, "0")}`)}\0${name}`;
}
