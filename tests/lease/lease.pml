/* A model of leader leases and fast elections (docs/elections.md), for the model checker Spin.
 *
 * One leader serves reads from its lease, and its followers can elect one of themselves in the next
 * term. The model asserts that the leader has no lease from that moment on. -DWITHOUT=NAME removes
 * a rule of rules.txt. check_model.py sets FOLLOWERS, LEASE (in ticks) and ELECTIONS (fast ones).
 *
 * Time passes in ticks, and any number of events fit between two of them. A message can take any
 * time, or be lost. The candidate can campaign at any time, which covers the Raft's timers, late
 * pre-votes, and whatever the reports decide. Further candidates would only take votes from it.
 *
 * The model leaves out the log, and the rates of clocks. All servers know the same voters, which
 * stands for Raft's guarantee that the majorities of consecutive configurations overlap. A leader
 * that votes has left its term and has no lease, so its vote is left out as well.
 */

#define RULE(name) (WITHOUT != name)
#define CANDIDATE 1
#define IS_VOTER(server) (server < promoted)
#define IS_MAJORITY(count) (2 * (count) > promoted + 1)
#define SUSPECT (RULE(silence_outlasts_lease) -> LEASE : LEASE - 1)
#define COUNT_DOWN(ticks) ticks = (ticks > 0 -> ticks - 1 : 0)

mtype = {
  nothing, from_sending, majority_of_voters, right_server, no_vote_for_others, no_own_vote,
  no_promise_after_vote, restart_keeps_promise, learner_promises, transfer_ends_lease,
  transfer_of_this_term, silence_outlasts_lease, own_evidence, evidence_of_this_process
};
mtype = { request, response, response_of_another };

byte promoted;  /* The followers below this number are voters, and the others are learners. */

/* The leader. */
byte support[FOLLOWERS];  /* How long the last response of each follower still counts. */
bool has_restarted;
bool has_offered;  /* No adapter stores this, so a restarted leader must begin a new term. */

/* The network. */
mtype under_way[FOLLOWERS] = nothing;
byte lease_left[FOLLOWERS];  /* What remains of a lease that began when the request was sent. */
bool has_reported[FOLLOWERS];  /* A report of a lost leader can arrive at any later time. */

/* The followers. */
byte promise[FOLLOWERS];  /* How long each one still refuses to vote. */
byte until_suspect[FOLLOWERS];  /* Silence is evidence when this time has passed. */
bool has_seen_end[FOLLOWERS];  /* The evidence "stopped", "refused" or "restarted". */
bool knows_new_process[FOLLOWERS];
bool candidate_has_offer;
bool has_voted[FOLLOWERS];

byte i, supporters, votes;  /* Are 0 between two steps. */

/* --- Requests and responses --- */

#define ACCEPTS(server) (!has_voted[server] || !RULE(no_promise_after_vote))

inline accept_request(server) {
  printf("follower %d accepts the request for follower %d\n", server, me);
  promise[server] = (IS_VOTER(server) || RULE(learner_promises) -> LEASE : 0);
  until_suspect[server] = (ELECTIONS -> SUSPECT : 0);
  /* Only a voter was notified of the loss, so only a voter reports the leader again. */
  has_seen_end[server] = has_seen_end[server] && !IS_VOTER(server);
  knows_new_process[server] = has_restarted;
  under_way[me] = (server == me || !RULE(right_server) -> response : response_of_another)
}

inline end_request(server) {
  under_way[server] = nothing;
  lease_left[server] = 0
}

active [FOLLOWERS] proctype replication() {
  byte me = _pid % FOLLOWERS;
end:
  do
  :: d_step {
       under_way[me] == nothing ->
       printf("the leader sends a request for follower %d\n", me);
       under_way[me] = request;
       lease_left[me] = LEASE
     }
  :: d_step { under_way[me] == request && ACCEPTS(me) -> accept_request(me) }
  /* The address of follower 1 can lead to follower 0. */
  :: d_step { under_way[me] == request && me == 1 && ACCEPTS(0) -> accept_request(0) }
  :: d_step {
       under_way[me] == response ->
       printf("the leader counts a response for follower %d\n", me);
       support[me] = (RULE(from_sending) -> lease_left[me] : LEASE);
       end_request(me)
     }
  :: d_step { under_way[me] != nothing -> end_request(me) }
  od
}

/* --- Votes --- */

#define CAN_VOTE(server) (IS_VOTER(server) && !has_voted[server])

active [FOLLOWERS] proctype voter() {
  byte me = _pid % FOLLOWERS;
end:
  do
  :: d_step {
       CAN_VOTE(me) && me == CANDIDATE &&
       (promise[me] == 0 || candidate_has_offer || !RULE(no_own_vote)) ->
       printf("follower %d votes for itself\n", me);
       has_voted[me] = true
     }
  :: d_step {
       CAN_VOTE(me) && has_voted[CANDIDATE] &&
       (promise[me] == 0 || candidate_has_offer || !RULE(no_vote_for_others)) ->
       printf("follower %d votes for follower %d\n", me, CANDIDATE);
       has_voted[me] = true
     }
  :: d_step {
       me == CANDIDATE && (has_offered || !RULE(transfer_of_this_term)) ->
       printf("follower %d obeys an offer of the leadership\n", me);
       candidate_has_offer = true
     }
  :: d_step {
       printf("follower %d restarts\n", me);
       promise[me] = (RULE(restart_keeps_promise) -> LEASE : 0);
       until_suspect[me] = (ELECTIONS -> SUSPECT : 0);
       has_seen_end[me] = false;
       knows_new_process[me] = has_restarted
     }
  :: d_step {
       promoted == me ->
       printf("follower %d is promoted to a voter\n", me);
       promoted++;
       has_seen_end[me] =
           has_seen_end[me] && !(knows_new_process[me] && RULE(evidence_of_this_process))
     }
  od
}

/* --- Evidence and reports --- */

#if ELECTIONS
active [FOLLOWERS] proctype witness() {
  byte me = _pid % FOLLOWERS;
end:
  do
  :: d_step {
       has_restarted && !knows_new_process[me] ->
       printf("follower %d sees that the leader's first process has ended\n", me);
       has_seen_end[me] = true
     }
  :: d_step {
       IS_VOTER(me) && (has_seen_end[me] || until_suspect[me] == 0) ->
       printf("follower %d forgets the leader on its own evidence, and reports that\n", me);
       promise[me] = 0;
       has_reported[me] = true
     }
  :: d_step {
       has_reported[(me + 1) % FOLLOWERS] ->
       printf("follower %d receives a report\n", me);
       promise[me] = (RULE(own_evidence) -> promise[me] : 0)
     }
  od
}
#endif

/* --- The leader, and time --- */

inline read() {
  supporters = 1;
  votes = 0;
  for (i : 0 .. FOLLOWERS - 1) {
    supporters = supporters + (support[i] > 0 && (IS_VOTER(i) || !RULE(majority_of_voters)));
    votes = votes + has_voted[i]
  }
  printf("the leader checks its lease: %d of %d voters support it, and %d have elected another\n",
         supporters, promoted + 1, votes);
  assert(!IS_MAJORITY(supporters) || (has_offered && RULE(transfer_ends_lease)) ||
         !IS_MAJORITY(votes));
  i = 0;
  supporters = 0;
  votes = 0
}

active proctype leader() {
end:
  do
  :: d_step { read() }
  :: d_step {
       printf("the leader offers the leadership\n");
       has_offered = true
     }
  :: d_step {
       ELECTIONS && !has_restarted ->
       for (i : 0 .. FOLLOWERS - 1) {
         support[i] = 0;
         end_request(i)
       }
       i = 0;
       printf("the leader restarts, and continues its term\n");
       has_restarted = true
     }
  :: d_step {
       for (i : 0 .. FOLLOWERS - 1) {
         COUNT_DOWN(support[i]);
         COUNT_DOWN(lease_left[i]);
         COUNT_DOWN(promise[i]);
         COUNT_DOWN(until_suspect[i])
       }
       i = 0;
       printf("a tick passes\n")
     }
  od
}
