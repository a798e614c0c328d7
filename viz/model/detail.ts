/**
 * Looks up the detail that a replay of a failing run captured: source lines, requests, responses and the
 * services' own events. Most runs have none.
 */
import type { EventDetail, ServiceEvent } from '../../sim/trace/detail.ts';
import type { SourceExcerpt } from '../../sim/trace/explanation.ts';
import { Kind } from '../../sim/trace/kinds.ts';
import type { RunModel } from './run_model.ts';
import { translatedMessage } from './text.ts';

/** Returns an event's detail. Both ends of a call or a message share theirs. */
export function detailOf({ info, trace, messages }: RunModel, event: number): EventDetail | undefined {
  const send = messages.sendEvents[messages.rowOfEvent[event] ?? -1];
  const start = trace.kinds[event] === Kind.return ? (trace.causes[event] as number) : (send ?? event);
  return info.detail?.events[start];
}

/** Returns the user's code that performed an event. */
export function sourceOfEvent(model: RunModel, event: number): SourceExcerpt | undefined {
  return model.info.detail?.sources[detailOf(model, event)?.source ?? -1];
}

/** Returns the user's frames at an event, innermost first. */
export function stackOfEvent(model: RunModel, event: number): SourceExcerpt[] {
  const { source = -1, stack = [source] } = detailOf(model, event) ?? {};
  return stack.flatMap((frame) => model.info.detail?.sources[frame] ?? []);
}

/** Returns what services reported right after an event. Their reports are not events of the trace. */
export function serviceEventsAt({ info }: RunModel, event: number): ServiceEvent[] {
  return info.detail?.serviceEvents.filter((each) => each.event === event) ?? [];
}

/** Returns, by event, the lowercased text of its detail and of its step in the explanation. */
export function searchableDetail({ info: { detail, explanation } }: RunModel): ReadonlyMap<number, string> {
  const texts = new Map<number, string>();
  const add = (event: number, ...parts: readonly (string | undefined)[]): void =>
    void texts.set(event, `${texts.get(event) ?? ''}\n${parts.join('\n').toLowerCase()}`);
  for (const [event, { source, request, response }] of Object.entries(detail?.events ?? {})) {
    const excerpt = detail?.sources[source ?? -1];
    add(Number(event), excerpt && `${excerpt.file}:${excerpt.line}`);
    for (const payload of [request, response])
      add(Number(event), payload?.title, payload?.body, ...(payload?.headers?.flat() ?? []));
  }
  for (const { event, label } of detail?.serviceEvents ?? [])
    add(event, label.message, translatedMessage(label));
  for (const { events, label } of explanation?.steps ?? [])
    add(events[0] ?? -1, label.message, translatedMessage(label));
  return texts;
}
