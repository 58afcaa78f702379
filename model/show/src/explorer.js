// Runs whenever a banner appears.
const explored = document.querySelector('.explored');

// An address is a list of choices, which mean other steps in another scope or under another mutant. So it names both.
const [path, query] = location.hash.split('?');
const [given, served] = [query, explored.dataset.query].map((text) => new URLSearchParams(text));
if (given.has('scope') && ['scope', 'mutant', 'actors'].some((key) => given.get(key) !== served.get(key))) {
    const about = (names) => `the scope ${names.get('scope')} under ${names.get('mutant') ?? 'the sound protocol'}`
        + (names.has('actors') ? ', as actors' : '');
    const banner = explored.querySelector('.banner');
    banner.innerHTML = '<p class="foreign"></p><p><a href="#/steps/0">Begin at the first state</a></p>';
    banner.firstChild.textContent = `This link is for ${about(given)}. This Explorer shows ${about(served)}, `
        + 'where the link leads along other steps. Start another Explorer for it.';
    explored.replaceChildren(banner);
    return;
}
served.forEach((value, key) => given.set(key, value));
history.replaceState(null, '', `${path}?${given}`);

// Says how far Stateright's search is, and corrects the list on the left if the search was cut off.
const showStatus = async () => {
    const status = await (await fetch('/.status')).json();
    const line = document.querySelector('.banner .search');
    if (!line) return;
    const isFound = status.properties.some(([, , path]) => path);
    const isCutOff = status.done && status.state_count >= Number(line.dataset.statesMax);
    const [states, unique] = [status.state_count, status.unique_state_count].map((count) => count.toLocaleString('en'));
    const hasFailed = status.properties.at(-1)[2];
    if (hasFailed) {
        line.textContent = 'The search is incomplete: the model has panicked, or an expression took too long. The last link on the left leads there.';
    } else if (isFound) {
        line.textContent = 'The search has found a counterexample: the link on the left leads to it.';
    } else if (isCutOff) {
        line.textContent = `The search was cut off after ${states} states, nothing found so far.`;
    } else if (status.done) {
        line.textContent = `The search has visited all ${unique} unique states: every property holds in each${line.dataset.only}.`;
    } else if (status.state_count > 1) {
        line.textContent = `The search is running: ${states} states, nothing found so far.`;
    } else {
        line.textContent = 'The search has not begun.';
    }
    // The search does not go beyond a state that violates one of the user's own properties.
    if (!isCutOff && !isFound) return;
    for (const mark of document.querySelectorAll('.main-flex-left li > b, .main-flex-left li > span')) {
        if (mark.textContent === 'Done' && (isCutOff || hasFailed)) mark.textContent = 'Cut off';
        if (mark.textContent.includes('Safety holds')) mark.textContent = 'Nothing found so far: ';
    }
};
window.statusSubscription?.dispose();
window.statusSubscription = app.status.subscribe(showStatus);
showStatus();

// What was unfolded stays so from step to step.
window.unfolded ??= {};
for (const details of explored.querySelectorAll('details[class]')) {
    details.open = window.unfolded[details.className] ?? false;
    details.ontoggle = () => { window.unfolded[details.className] = details.open; };
}

// After the end of the faults, the model still offers crashes and the messages that were lost.
const fair = JSON.parse(explored.dataset.fair);
const markUnfair = () => {
    for (const link of document.querySelectorAll('.main-flex-left > ul:last-of-type a')) {
        if (fair && !fair.includes(link.textContent)) {
            link.classList.add('unfair');
            link.title = 'The faults have ended: this is no step of a fair run';
        }
    }
};

// The step stays in sight, in the list and in the picture. The picture begins with a whole row.
requestAnimationFrame(() => {
    markUnfair();
    document.querySelector('.path-list .is-selected-state')?.scrollIntoView({ block: 'nearest' });
    const picture = explored.querySelector('.picture');
    const svg = picture.firstElementChild.getBoundingClientRect();
    const tops = [...picture.querySelectorAll('.row')].map((row) => row.getBoundingClientRect().top - svg.top);
    const top = tops.find((each) => svg.height - each <= picture.clientHeight) ?? tops.at(-1);
    picture.firstElementChild.style.marginBottom = `${Math.max(0, top + picture.clientHeight - svg.height)}px`;
    picture.scrollTo(0, top);
});
