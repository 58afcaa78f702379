// Says in the banner how far Stateright's search is, and corrects the list on the left if the search was cut
// off. Runs when a banner appears, and whenever Stateright's page has got a new status.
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
// The step stays in sight in the list and in the picture, and so does the first thing that it has changed.
requestAnimationFrame(() => {
    document.querySelector('.beside .picture')?.scrollTo(0, 1e9);
    for (const shown of ['.path-list .is-selected-state', '.state td:has(.new, del)']) {
        document.querySelector(shown)?.scrollIntoView({ block: 'nearest' });
    }
});
