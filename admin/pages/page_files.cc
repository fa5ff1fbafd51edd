#include "admin/pages/page_files.h"

namespace hawser::admin {

const char kStyleSheet[] = R"css(
:root {
  color-scheme: light dark;
  --page: #f6f7f9; --card: #ffffff; --border: #e1e4e9; --text: #1c2330; --quiet: #667085;
  --accent: #2563eb; --good: #15803d; --good-back: #e7f6ec; --bad: #b42318; --bad-back: #fdecea;
  --warn: #854d0e; --warn-back: #fef6d8;
}
@media (prefers-color-scheme: dark) {
  :root {
    --page: #11141a; --card: #1a1f29; --border: #2b3240; --text: #e6e9ef; --quiet: #98a2b3;
    --accent: #7aa7ff; --good: #6fd08c; --good-back: #16301f; --bad: #ff9b8f; --bad-back: #3a1d1b;
    --warn: #f2cc60; --warn-back: #332b12;
  }
}
* { box-sizing: border-box; }
body {
  margin: 0 auto; max-width: 1280px; padding: 24px; background: var(--page); color: var(--text);
  font: 14px/1.5 system-ui, sans-serif; font-variant-numeric: tabular-nums;
}
a { color: var(--accent); text-decoration: none; }
a:hover { text-decoration: underline; }
header { display: flex; align-items: baseline; gap: 0 16px; margin-bottom: 16px; flex-wrap: wrap; }
header time { margin-left: auto; }
h1 { font-size: 20px; margin: 0; }
h2 { font-size: 14px; margin: 0; padding: 12px 16px; border-bottom: 1px solid var(--border); }
.quiet { color: var(--quiet); }
.card {
  background: var(--card); border: 1px solid var(--border); border-radius: 8px; margin-bottom: 16px;
  overflow-x: auto;
}
.columns {
  display: grid; grid-template-columns: minmax(0, 3fr) minmax(0, 2fr); gap: 16px;
  align-items: start;
}
.banner { background: var(--border); border-radius: 8px; margin-bottom: 16px; padding: 10px 16px; }
.banner ul { margin: 0; padding-left: 18px; }
main:has(#group) #health ul { display: none; }
.banner li + li { margin-top: 6px; }
.advice { color: var(--text); display: block; }
.finding { margin: 12px 16px; overflow-wrap: anywhere; }
.banner a { text-decoration: underline; }
#replicas td, #cluster td { white-space: normal; }
.badge { white-space: nowrap; }
#lost {
  border: 2px solid var(--bad); font-weight: 600; position: sticky; top: 8px; z-index: 1;
}
.stale main, main.blocked .card { filter: grayscale(1); opacity: .5; }
.stale #health:not(.bad, .warn) { display: none; }
.tables {
  display: grid; gap: 12px 32px;
  grid-template-columns: repeat(auto-fit, minmax(min(340px, 100%), 1fr));
}
.tables table { align-self: start; }
.tables th, .tables td { padding: 5px 16px; white-space: normal; }
.tables td.number { white-space: nowrap; }
.tables .part td:first-child { padding-left: 32px; }
.good { color: var(--good); }
.bad { color: var(--bad); }
.warn { color: var(--warn); }
.banner.warn, .badge.warn { background: var(--warn-back); }
.banner.good { background: var(--good-back); }
.banner.bad { background: var(--bad-back); }
table { border-collapse: collapse; width: 100%; }
th, td { padding: 8px 16px; text-align: left; white-space: nowrap; vertical-align: middle; }
th { color: var(--quiet); font-size: 12px; font-weight: 500; }
tr + tr td { border-top: 1px solid var(--border); }
td.number, th.number { text-align: right; }
td.text { white-space: normal; }
.name { max-width: 220px; white-space: normal; width: max-content; }
.name, h1, h2, .banner, td small.bad, #events td.text { overflow-wrap: anywhere; }
#events .name { max-width: 150px; }
#events td.text { min-width: 160px; }
.note { color: var(--quiet); margin: 0; padding: 8px 16px; }
td small { color: var(--quiet); display: block; }
td small.bad { color: var(--bad); }
.badge { border-radius: 10px; font-size: 12px; padding: 2px 8px; }
.badge.good { background: var(--good-back); }
.badge.bad { background: var(--bad-back); }
.plot { display: block; height: 28px; width: 140px; }
.plots { display: grid; grid-template-columns: repeat(auto-fit, minmax(300px, 1fr)); }
figure { margin: 0; padding: 12px 16px; }
figure .plot { height: 72px; width: 100%; }
.chart, .periods {
  display: grid; gap: 8px; grid-template-columns: 56px minmax(0, 1fr); position: relative;
}
.scale { display: flex; flex-direction: column; justify-content: space-between; text-align: right; }
.scale, .times { color: var(--quiet); font-size: 11px; line-height: 1; white-space: nowrap; }
.chart .plot {
  background: linear-gradient(var(--border), var(--border)) 0 50% / 100% 1px no-repeat;
  border: solid var(--border); border-width: 1px 0;
}
.chart output {
  background: var(--card); font-size: 12px; padding: 0 4px; pointer-events: none;
  position: absolute; right: 0; top: 1px;
}
.times { display: flex; justify-content: space-between; padding: 4px 0 0 64px; }
figcaption { margin-bottom: 4px; }
figcaption .quiet { display: block; font-size: 12px; }
.line { fill: none; stroke: var(--accent); stroke-width: 1.5; vector-effect: non-scaling-stroke; }
.area { fill: var(--accent); opacity: .12; }
.gap { fill: var(--bad); opacity: .25; }
.rdma { color: var(--accent); fill: var(--accent); }
.grpc { fill: var(--quiet); }
.down { fill: var(--bad); }
.why { display: block; min-width: 140px; overflow-wrap: anywhere; white-space: normal; }
#streams th, #streams td { padding-right: 0; }
#streams th:last-child, #streams td:last-child { padding-right: 16px; }
#streams .causes td { border: 0; padding-top: 0; }
#link { grid-column: 1 / -1; }
#link .plot { height: 48px; }
#link .scale { justify-content: space-around; }
@media (min-width: 861px) and (max-width: 1200px) {
  #streams th, #streams td { padding-left: 10px; white-space: normal; }
  #streams td:first-child { padding-left: 16px; }
  #streams .why { min-width: 90px; }
  #streams .plot { width: 100px; }
}
@media (max-width: 1200px) {
  .columns { grid-template-columns: minmax(0, 1fr); }
  body { padding: 12px; }
}
/* On a narrow screen, each row of a table is a block with a line for each cell. */
@media (max-width: 860px) {
  table, tbody { display: block; }
  .rows tr:first-child { display: none; }
  tr { border-top: 1px solid var(--border); display: block; padding: 8px 0; }
  tr + tr td { border: 0; }
  td, td.text, td.number {
    display: flex; gap: 16px; justify-content: space-between; overflow-wrap: anywhere;
    padding: 2px 16px; text-align: left; white-space: normal;
  }
  .rows td > div { text-align: right; }
  .rows td[data-label=""] > div { text-align: left; }
  td[data-label]::before { color: var(--quiet); content: attr(data-label); flex: none; }
  td[data-label=""]::before { display: none; }
  #events tr { display: flex; flex-wrap: wrap; gap: 0 8px; padding: 8px 16px; }
  #events td { display: block; padding: 0; }
  #events td:first-child { display: flex; flex-basis: 100%; }
  #streams td { padding-right: 16px; }
  .tables table { display: table; }
  .tables tbody { display: table-row-group; }
  .tables tr { display: table-row; }
  .tables td, .tables td.number { display: table-cell; overflow-wrap: normal; }
  .tables td.number { text-align: right; }
  .tables th, .tables td { padding: 5px 8px; }
  .plot { width: 100%; }
  td > div:has(.plot) { width: 100%; }
  .plots { grid-template-columns: minmax(0, 1fr); }
}
)css";

}  // namespace hawser::admin
