// Settings stay in the browser, but the token stays only in its tab. If the
// browser refuses to store them, they last until the page is loaded again.

const unstored = new Map();

// A browser that refuses storage throws as soon as it is named, so this must be
// called inside a try.
const storageOf = name => (name === 'token' ? sessionStorage : localStorage);

// readSetting returns the value of a setting, or '' if it has none.
export function readSetting(name) {
  try {
    return unstored.get(name) ?? storageOf(name).getItem(`hark.${name}`) ?? '';
  } catch {
    return '';
  }
}

export function saveSetting(name, value) {
  try {
    storageOf(name).setItem(`hark.${name}`, value);
    unstored.delete(name);
  } catch {
    unstored.set(name, value);
  }
}
