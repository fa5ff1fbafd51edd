#include "admin/pages/page_files.h"

namespace hawser::admin {

const char kScript[] = R"js('use strict';
// Shows the value under the pointer.
document.addEventListener('pointermove', (event) => {
  const chart = event.target.closest('.chart');
  for (const old of document.querySelectorAll('.chart output')) old.textContent = '';
  if (!chart) return;
  const box = chart.querySelector('svg').getBoundingClientRect();
  const at = 1000 * (event.clientX - box.left) / box.width;
  const values = chart.dataset.values.split(';').slice(0, -1).map((value) => value.split(','));
  if (values.length === 0) return;
  const distance = (value) => Math.abs(value[0] - at);
  const [x, text] = values.reduce((a, b) => distance(a) <= distance(b) ? a : b);
  const {from, to} = chart.dataset;
  const time = new Date(Number(from) + (to - from) * x / 1000).toISOString().slice(11, 19);
  chart.querySelector('output').textContent = `${time}  ${text}`;
});

// The following functions change only what differs from the new page. A node that is replaced or
// moved would lose its selection, its focus and its scroll position.

function updateText(node, text) {
  const [old, words] = [node.data, text].map((each) => each.split(/(?= )|(?<= )/));
  while (old.length > 0 && old.at(-1) === words.at(-1)) old.pop(), words.pop();
  let offset = 0;
  while (old.length > 0 || words.length > 0) {
    const [before, after] = [old.shift() ?? '', words.shift() ?? ''];
    if (before !== after) node.replaceData(offset, before.length, after);
    offset += after.length;
  }
}
const keyOf = (node) => node.id || node.dataset?.key;
// Returns the node from `first` on that `wanted` continues. One without a key cannot pass a key.
function findMatch(first, wanted) {
  for (let node = first; node; node = node.nextSibling) {
    if (node.nodeName === wanted.nodeName && keyOf(node) === keyOf(wanted)) return node;
    if (keyOf(node) && !keyOf(wanted)) break;
  }
  return null;
}
// Puts `match` in the place of `next`, which does not come after it.
function bringForward(match, next) {
  const passed = [];
  for (; next !== match; next = next.nextSibling) passed.push(next);
  for (const node of passed) if (!keyOf(node)) node.remove();
  const kept = passed.filter(keyOf);
  if (match.contains(getSelection().anchorNode) || match.contains(document.activeElement)) {
    match.after(...kept);
  } else {
    kept[0]?.before(match);
  }
}
function updateChildren(parent, children) {
  const keys = new Set(children.map(keyOf));
  for (const child of [...parent.children]) {
    if (keyOf(child) && !keys.has(keyOf(child))) child.remove();
  }
  let next = parent.firstChild;
  for (const wanted of children) {
    const match = findMatch(next, wanted);
    if (!match) {
      parent.insertBefore(wanted, next);
      continue;
    }
    if (match !== next) bringForward(match, next);
    update(match, wanted);
    next = match.nextSibling;
  }
  while (next?.nextSibling) next.nextSibling.remove();
  next?.remove();
}
function update(node, wanted) {
  if (node.nodeType === Node.TEXT_NODE) return updateText(node, wanted.data);
  if (node.nodeName === 'OUTPUT') return;
  for (const name of node.getAttributeNames()) {
    if (!wanted.hasAttribute(name)) node.removeAttribute(name);
  }
  for (const {name, value} of wanted.attributes) {
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  }
  updateChildren(node, [...wanted.childNodes]);
}

const main = document.querySelector('main');
const lost = document.getElementById('lost');
lost.append('');
let title = document.title;
let updated = Date.now();
// `failure` says why there is no new page, or is empty.
function showFreshness(failure) {
  const time = main.querySelector('time').textContent;
  const seconds = Math.round((Date.now() - updated) / 1000);
  const age = seconds < 120 ? `${seconds}s` : `${Math.floor(seconds / 60)}m`;
  updateText(lost.firstChild, `This node ${failure}. All below is from ${time}, ${age} ago. ` +
                              'Open the page of another member to see the cluster.');
  lost.hidden = !failure;
  document.body.classList.toggle('stale', !lost.hidden);
  document.title = failure ? `! Stale since ${time}: ${title.replace(/^! /, '')}` : title;
}
async function refresh() {
  let failure = 'does not respond';
  try {
    const response = await fetch(location.href, {signal: AbortSignal.timeout(3000)});
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    failure = `responds with the status ${response.status}, and without its page`;
    if (page.querySelector('main time')) {
      update(main, page.querySelector('main'));
      [title, updated, failure] = [page.title, Date.now(), ''];
    }
  } catch (error) {
    console.debug(error);
  }
  showFreshness(failure);
  setTimeout(refresh, 2000);
}
setTimeout(refresh, 2000);
)js";

}  // namespace hawser::admin
