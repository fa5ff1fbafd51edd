package hawser

// #include "hawser/adapters/c/hawser.h"
import "C"

// Reason explains why a connection has ended or was refused. transport/close_reason.h has further
// numbers.
type Reason uint16

// The reasons on which a program can act.
const (
	ReasonLocalStop       Reason = C.HAWSER_REASON_LOCAL_STOP
	ReasonPeerStop        Reason = C.HAWSER_REASON_PEER_STOP
	ReasonPeerRemoved     Reason = C.HAWSER_REASON_PEER_REMOVED // This node was removed for good.
	ReasonWrongCluster    Reason = C.HAWSER_REASON_WRONG_CLUSTER
	ReasonWrongNode       Reason = C.HAWSER_REASON_WRONG_NODE // Another node is at the address.
	ReasonUnknownPeer     Reason = C.HAWSER_REASON_UNKNOWN_PEER
	ReasonOwnID           Reason = C.HAWSER_REASON_OWN_ID
	ReasonDuplicateNode   Reason = C.HAWSER_REASON_DUPLICATE_NODE // Another process has this id.
	ReasonVersionMismatch Reason = C.HAWSER_REASON_VERSION_MISMATCH
	ReasonLinkError       Reason = C.HAWSER_REASON_LINK_ERROR
	ReasonPeerSilent      Reason = C.HAWSER_REASON_PEER_SILENT
	ReasonUnauthenticated Reason = C.HAWSER_REASON_UNAUTHENTICATED
	ReasonRestarted       Reason = C.HAWSER_REASON_RESTARTED
	ReasonDrained         Reason = C.HAWSER_REASON_DRAINED // Also after peer_idle_ms.
)

// LossReason explains why messages were lost. If there are several reasons, it is LossOverPeerLimit
// if that is among them, and otherwise the first one.
type LossReason uint16

// The reasons that Handler.Lost reports.
const (
	LossLinkLost      LossReason = C.HAWSER_LOSS_LINK_LOST // The messages may have arrived.
	LossPeerRestarted LossReason = C.HAWSER_LOSS_PEER_RESTARTED
	LossBehindGap     LossReason = C.HAWSER_LOSS_BEHIND_GAP      // An earlier message was lost.
	LossExpired       LossReason = C.HAWSER_LOSS_EXPIRED         // There was no link for too long.
	LossOverPeerLimit LossReason = C.HAWSER_LOSS_OVER_PEER_LIMIT // A message is too large for the peer.
)
