// Says in the banner how far Stateright's search is, and corrects the list on the left if the search was cut
// off. Runs when a banner appears, and whenever Stateright's page has got a new status.
const showStatus = async () => {
    const status = await (await fetch('/.status')).json();
    const line = document.querySelector('.banner .search');
    if (!line) return;
    const isFound = status.properties.some(([, , path]) => path);
    const isCutOff = status.done && !isFound && status.state_count >= Number(line.dataset.statesMax);
    const [states, unique] = [status.state_count, status.unique_state_count].map((count) => count.toLocaleString('en'));
    if (isFound) {
        line.textContent = 'The search has found a counterexample: the link on the left leads to it.';
    } else if (isCutOff) {
        line.textContent = `The search was cut off after ${states} states, nothing found so far.`;
    } else if (status.done) {
        line.textContent = `The search has visited all ${unique} unique states: every property holds in each.`;
    } else if (status.state_count > 1) {
        line.textContent = `The search is running: ${states} states, nothing found so far.`;
    } else {
        line.textContent = 'The search has not begun.';
    }
    if (!isCutOff) return;
    for (const mark of document.querySelectorAll('.main-flex-left li > b, .main-flex-left li > span')) {
        if (mark.textContent === 'Done') mark.textContent = 'Cut off';
        if (mark.textContent.includes('Safety holds')) mark.textContent = 'Nothing found so far: ';
    }
};
window.statusSubscription?.dispose();
window.statusSubscription = app.status.subscribe(showStatus);
showStatus();
