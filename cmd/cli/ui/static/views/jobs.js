import {post, url} from '../api.js';
import {action} from '../dialog.js';
import {duration, imageName, plain, sortBy} from '../format.js';
import {badge, card, code, heading, lines, link, load, time} from '../parts.js';
import {me} from '../store.js';
import {table} from '../table.js';
import {isJob} from './services.js';
import {servicesPath} from './tasks.js';

/** @param {cronjob.Job} job */
const runNow = job => me().mayChangeService(job.Stack, job.Name) &&
  action('Run now', () => post(url`/api/skein/cron/${job.ServiceID}/run`), `A run of ${job.Name} is due.`);

/** @param {cronjob.Job} job */
const newestFirst = job => (job.Runs ?? []).toSorted((a, b) => b.Number - a.Number);

/** @param {string} [name] */
export const jobs = name => (name ? load(url`/api/skein/cron/${name}`, runs) : [
  heading('Jobs'),
  card('On a schedule', load('/api/skein/cron', list => table('scheduled jobs', list, {
    Job: j => link(j.Name, 'jobs', j.Name),
    Schedule: j => [code(j.Schedule), ' ', j.Zone],
    'Last run': j => newestFirst(j).slice(0, 1).map(r => [badge(r.State), ' ', time(r.Due)]),
    'Next run': j => (j.Frozen ? badge('frozen') : time(j.Next)),
    Actions: runNow,
  }))),
  card('Run once', load(servicesPath, list => table('other jobs', sortBy(list.filter(s => isJob(s) && !s.Spec.Labels?.['skein.cron.schedule']), s => s.Spec.Name), {
    Job: s => link(s.Spec.Name, 'services', s.Spec.Name),
    Running: s => s.ServiceStatus.RunningTasks,
    Completed: s => [s.ServiceStatus.CompletedTasks, s.Spec.Mode.ReplicatedJob && `/${s.Spec.Mode.ReplicatedJob.TotalCompletions ?? 1}`],
    Image: s => code(imageName(s.Spec.TaskTemplate.ContainerSpec?.Image)),
    Started: s => time(s.JobStatus?.LastExecution),
  }))),
]);

/** @param {cronjob.Job} job */
const runs = job => [
  heading(job.Name, {
    status: job.Frozen && badge('frozen'),
    about: [code(job.Schedule), ' ', job.Zone, !job.Frozen && job.Next && [' · next ', time(job.Next)], ' · ', link('Service', 'services', job.Name)],
    actions: runNow(job),
  }),
  table('runs', newestFirst(job), {
    Run: r => r.Number,
    State: r => badge(r.State),
    Due: r => time(r.Due),
    Took: r => r.Started && r.Ended && duration(Date.parse(r.Ended) - Date.parse(r.Started)),
    Logs: r => lines(r.Tasks?.map((id, i) => link(`Attempt ${i + 1}`, 'task', id))),
    Reason: r => plain(r.Reason ?? ''),
  }),
];
